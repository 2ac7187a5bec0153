"""Complete copies of machines, each as of one instant, as the receiver that has them keeps them."""
