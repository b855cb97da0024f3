"""A default in the books: close-out, porting of customers, waterfall and recoveries."""
