package bridge

import (
	"context"
	"io"
	"log/slog"
	"os"

	"github.com/fairlead/fairlead/bridge/internal/admin/doctor"
	"github.com/fairlead/fairlead/bridge/internal/core/config"
	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/proto/logs"
)

// LoadConfig loads the bridge configuration from the defaults, the file and the environment, in increasing order of
// precedence. An empty file name skips the file.
func LoadConfig(file string) (*config.Config, error) { return config.Load(file, os.LookupEnv) }

// ConfigKeys returns all configuration settings.
func ConfigKeys() []config.Key { return config.Keys() }

// CreateKey creates an encryption key file. It never overwrites an existing file.
func CreateKey(file string) error { return identity.CreateKeyFile(file) }

// AddKey adds a new key to a key file and returns its ID.
func AddKey(file string) (string, error) { return identity.AddKey(file) }

// DropKeys removes all but the newest key from a key file, and returns the IDs of the removed keys.
func DropKeys(file string) ([]string, error) { return identity.DropOldKeys(file) }

// NewLog returns a logger with the configured level and format.
func NewLog(cfg *config.Config, out io.Writer) *slog.Logger {
	var level slog.Level
	// The configuration is already validated. An unknown level would default to info.
	_ = level.UnmarshalText([]byte(cfg.Log.Level))
	levelVar := &slog.LevelVar{}
	levelVar.Set(level)
	return logs.New(out, logs.Options{Text: cfg.Log.Format == "text", Level: levelVar, Always: []string{"audit"}})
}

// DiagnoseOffline diagnoses a bridge that does not start, using only its configuration. Findings that prevent startup
// are listed first.
func DiagnoseOffline(ctx context.Context, cfg *config.Config, profiles []doctor.Profile) []doctor.Finding {
	return doctor.RunOffline(ctx, cfg, Version(), profiles)
}
