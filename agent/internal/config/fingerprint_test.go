package config

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/internal/testing/must"
)

func TestFingerprint_FollowsTheMountedPin(t *testing.T) {
	o := Options{Root: t.TempDir(), Getenv: func(string) string { return "" }}
	o.File = filepath.Join(o.Root, "fairlead-agent.yml")
	must.NoError(t, os.WriteFile(o.File, []byte("kubernetes: {accounts: []}\n"), 0o600))
	dir := o.Root + identityDir
	must.NoError(t, os.MkdirAll(dir, 0o700))
	var previous string
	for _, digit := range []string{"a", "b"} {
		pin := "sha256:" + strings.Repeat(digit, 64)
		must.NoError(t, os.WriteFile(filepath.Join(dir, pinFileName), []byte(pin), 0o600))
		cfg, _, err := Inspect(o)
		must.NoError(t, err)
		current, err := Fingerprint(o)
		must.NoError(t, err)
		if current == previous || current != cfg.Fingerprint || cfg.Clouddriver.TLS.Pin != pin {
			t.Errorf("fingerprint %s (previous %s, loaded %s), pin %s", current, previous, cfg.Fingerprint,
				cfg.Clouddriver.TLS.Pin)
		}
		previous = current
	}
}
