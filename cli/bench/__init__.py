"""The load generator and the plot of `exchange bench`."""
