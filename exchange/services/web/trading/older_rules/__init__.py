"""Order lists on markets of rules version 10 or older, whose engine has no list command."""
