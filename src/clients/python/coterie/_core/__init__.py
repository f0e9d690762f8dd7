"""What both interfaces stand on. It runs on one event loop, and none of it is public."""
