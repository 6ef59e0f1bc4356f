package config

import (
	"strings"
	"testing"
)

// parseWithRequiredEnv parses text, with all required settings supplied by the environment.
func parseWithRequiredEnv(text string) (*Config, error) {
	env := map[string]string{
		"FAIRLEAD_KEY_FILE": "/key", "FAIRLEAD_DATABASE_DSN": "u:p@tcp(mysql:3306)/c",
		"FAIRLEAD_PLUGIN_SECRET_FILE": "/secret", "FAIRLEAD_ADMIN_TOKEN_FILE": "/token",
	}
	return Parse("fairlead-bridge.yml", []byte(text), func(name string) (string, bool) {
		value, ok := env[name]
		return value, ok
	})
}

func TestParse_AcceptsRemovedKeys(t *testing.T) {
	defer func(saved map[string]string) { removedKeys = saved }(removedKeys)
	removedKeys = map[string]string{"cache.polling": "nothing is polled"}
	for text, note := range map[string]string{
		"log: {level: debug}\ncache: {polling: {every: 5}}": "fairlead-bridge.yml:2: cache.polling no longer has any effect: nothing is polled",
	} {
		c, err := parseWithRequiredEnv(text)
		if err != nil || c.Log.Level != "debug" || strings.Join(c.Notes, "") != note {
			t.Errorf("%s: level %q, notes %q, %v", text, c.Log.Level, c.Notes, err)
		}
	}
	if _, err := parseWithRequiredEnv("log: {verbose: true}"); err == nil || !strings.Contains(err.Error(), "unknown setting") {
		t.Errorf("unknown key: %v", err)
	}
}
