"""What is known of the flow without any texture: walls, smoothness and continuity."""
