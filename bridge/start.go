package bridge

import (
	"context"
	"io"
	"log/slog"
	"os"

	"github.com/fairlead/fairlead/bridge/internal/config"
	"github.com/fairlead/fairlead/bridge/internal/doctor"
	"github.com/fairlead/fairlead/bridge/internal/identity"
	"github.com/fairlead/fairlead/internal/versions"
	"github.com/fairlead/fairlead/proto/logs"
)

// LoadConfig reads a bridge's configuration: defaults, the file (none if it is ""), the environment.
func LoadConfig(file string) (*config.Config, error) { return config.Load(file, os.LookupEnv) }

// ConfigKeys lists the keys of the configuration.
func ConfigKeys() []config.Key { return config.Keys() }

// CreateKey makes a key file; it never replaces one.
func CreateKey(file string) error { return identity.CreateKey(file) }

// AddKey adds a new key to a key file and returns its id.
func AddKey(file string) (string, error) { return identity.AddKey(file) }

// DropKeys leaves the newest key alone in a key file and returns the ids of the others.
func DropKeys(file string) ([]string, error) { return identity.DropKeys(file) }

// NewLog makes the log that the configuration asks for.
func NewLog(cfg *config.Config, out io.Writer) *slog.Logger {
	var level slog.Level
	// The configuration has been checked; an unknown level stays at info.
	_ = level.UnmarshalText([]byte(cfg.Log.Level))
	levelVar := &slog.LevelVar{}
	levelVar.Set(level)
	return logs.New(out, logs.Options{Text: cfg.Log.Format == "text", Level: levelVar, Always: []string{"audit"}})
}

// version is set by the linker: -X github.com/fairlead/fairlead/bridge.version=v1.2.3.
var version string

// Version of this build.
func Version() string { return versions.Resolve(version) }

// Examine looks for known faults with the configuration alone, for a bridge that does not start. The findings begin
// with what keeps it from starting.
func Examine(ctx context.Context, cfg *config.Config, profiles []doctor.Profile) []doctor.Finding {
	return doctor.RunOffline(ctx, cfg, Version(), profiles)
}
