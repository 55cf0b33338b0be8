"""What all parts of a worker use: its options, its state, and a leased message."""
