"""Half-done jobs, as the libraries of each release leave them."""
