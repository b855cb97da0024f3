"""The alarms of nodes and services, each declared once, and the alert rules made from them."""
