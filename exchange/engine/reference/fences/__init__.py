"""R20: what an event of clearing affects is frozen until the event is applied."""
