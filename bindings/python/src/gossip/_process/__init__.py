"""What belongs to the whole process: the exit, forks, signals and logging."""
