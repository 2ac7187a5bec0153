# The name of an existing Secret. Without it, the chart generates a password.
secret: ""
