"""Other libraries' interfaces, implemented with the Holdfast client."""
