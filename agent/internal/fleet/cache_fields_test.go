package fleet

import (
	"errors"
	"log/slog"
	"testing"

	"github.com/fairlead/fairlead/agent/internal/config"
	"github.com/fairlead/fairlead/internal/cachefields"
)

func TestApplyConfig_KeepsCacheFieldsWhileAnAccountIsRejected(t *testing.T) {
	f := New(&config.Config{Kubernetes: config.Kubernetes{CacheFields: cachefields.Reduced}},
		Options{Log: slog.New(slog.DiscardHandler)})
	f.applyConfig(t.Context(), &config.Config{Refused: []config.Refused{{Name: "a", Err: errors.New("unknown key")}}})
	if got := f.settings.cacheFields; got != cachefields.Reduced {
		t.Errorf("a file with an error changed the setting to %q", got)
	}
	if f.applyConfig(t.Context(), &config.Config{}); f.settings.cacheFields != "" {
		t.Error("a valid file cannot remove the setting")
	}
}
