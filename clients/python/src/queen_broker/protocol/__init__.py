"""What travels to a broker, and how."""
