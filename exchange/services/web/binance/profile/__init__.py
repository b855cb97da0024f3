"""The Binance profile: a layer around the dialect that is as strict as Binance."""
