package config

// SetForTest sets the field of a key without validating the configuration.
func SetForTest(c *Config, k Key, value string) { _ = k.setFromVariable(c, k.Environment(), value) }
