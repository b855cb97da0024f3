"""A service's database or checkpoint, and how it is rewound and rebuilt."""
