links:
  image: registry.example.com/team/links:1.0.0
