"""The operations of the SDK, written once for both clients."""
