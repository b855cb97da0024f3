"""Regulatory reports, built on request from the stored event stream."""
