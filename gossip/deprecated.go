package gossip

// validateDeprecated reports invalid values of the fields that no longer have an effect.
func (c *Config) validateDeprecated(fault func(field, format string, args ...any)) {
	if c.MaxMembers < 0 {
		fault("MaxMembers", "is %d; it cannot be negative (leave it out: it has no effect)", c.MaxMembers)
	}
}
