package bridge

import (
	"context"
	"os"
	"reflect"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/accounts"
	"github.com/fairlead/fairlead/bridge/internal/config"
)

// lookInterval is between two looks at the configuration's file. A change counts once two looks have seen the same, so
// that no half of a file that is being written does.
const lookInterval = 2 * time.Second

func (b *Bridge) policy(account string) accounts.Policy { return b.policies.Load().of(account) }

// followConfig takes other policies as the file gives them; everything else waits for a restart.
func (b *Bridge) followConfig(ctx context.Context) error {
	b.doubt(b.cfg)
	if b.cfg.File == "" {
		return nil
	}
	ticker := time.NewTicker(lookInterval)
	defer ticker.Stop()
	look := func() string {
		content, err := os.ReadFile(b.cfg.File)
		if err != nil {
			return "error: " + err.Error()
		}
		return string(content)
	}
	// The file may have changed while the bridge waited for its database, so the first one that settles is read, too.
	inForce := "error: not read yet"
	for seen := look(); ; {
		select {
		case <-ctx.Done():
			return nil
		case <-ticker.C:
		}
		now := look()
		settled := now == seen
		if seen = now; settled && now != inForce {
			inForce = now
			b.reload()
		}
	}
}

// reload puts the file's policies in force, unless something is wrong with it.
func (b *Bridge) reload() {
	cfg, err := LoadConfig(b.cfg.File)
	b.health.fileRefused.Store(err != nil)
	if err != nil {
		b.log.Error("invalid configuration; keeping the previous configuration", "file", b.cfg.File, "error", err.Error())
		return
	}
	if next := policiesOf(cfg); !reflect.DeepEqual(next, b.policies.Load()) {
		b.policies.Store(next)
		b.log.Info("account policies reloaded", "file", b.cfg.File)
		b.doubt(cfg)
		b.sessions.Reconsider()
		b.registry.Shown()
	}
	if !reflect.DeepEqual(withoutPolicies(cfg), withoutPolicies(b.cfg)) {
		b.log.Warn("some configuration changes require a bridge restart", "file", b.cfg.File)
	}
}

func (b *Bridge) doubt(cfg *config.Config) {
	for _, doubt := range cfg.Doubts() {
		b.log.Warn("possible typo in the configuration", "detail", doubt)
	}
}

func withoutPolicies(c *config.Config) config.Config {
	rest := *c
	rest.Cache.Policies, rest.Accounts.Policies, rest.Accounts.Groups = nil, nil, nil
	rest.Accounts.GroupBrake = 0
	return rest
}
