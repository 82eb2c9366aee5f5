"""What starts, leaves and updates cost a pool of real workers."""
