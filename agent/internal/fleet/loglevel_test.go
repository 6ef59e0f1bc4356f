package fleet

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func TestAccountLogLevel_OverridesProcessLevel(t *testing.T) {
	var out bytes.Buffer
	process := slog.New(slog.NewTextHandler(&out, &slog.HandlerOptions{Level: slog.LevelInfo}))
	accountLevel := &accountLogLevel{}
	log := accountLevel.wrap(process).With("account", "prod").WithGroup("g")
	loggedAt := func(level string) string {
		out.Reset()
		accountLevel.set(level)
		log.Debug("d")
		log.Info("i")
		log.Error("e")
		process.Debug("of another")
		var logged []string
		for line := range strings.Lines(out.String()) {
			if !strings.Contains(line, "account=prod") {
				t.Errorf("%s", line)
			}
			_, message, _ := strings.Cut(line, "msg=")
			logged = append(logged, message[:1])
		}
		return strings.Join(logged, "")
	}
	for _, step := range []struct{ level, want string }{{"", "ie"}, {"debug", "die"}, {"error", "e"},
		{"new word", "ie"}, {"warn", "e"}, {"", "ie"}} {
		if got := loggedAt(step.level); got != step.want {
			t.Errorf("level %q logged %s, want %s", step.level, got, step.want)
		}
	}
}

func TestFleet_KeepsBridgeSettingsAcrossRestart(t *testing.T) {
	t.Parallel()
	p := newFixture(t)
	p.writeKubeconfig("one", "https://one.example.com", "token")
	p.writeKubeconfig("two", "https://two.example.com", "token")
	p.writeFile("armory-agent.yml", "kubernetes: {accounts: [{name: prod, kubeconfigFile: DIR/one}]}")
	p.start()
	p.eventually("the account is served", func() bool { return len(p.records()) == 1 })
	before := p.records()["prod"]
	p.mu.Lock()
	served := p.served["prod"]
	p.mu.Unlock()
	must.NoError(t, served.ApplySettings(&linkv1.AccountSettings{LogLevel: "debug"}, nil))
	if p.records()["prod"] != before {
		t.Error("the account was restarted")
	}
	level := func() bool {
		p.fleet.mu.Lock()
		defer p.fleet.mu.Unlock()
		return p.fleet.accounts["prod"].log.Enabled(t.Context(), slog.LevelDebug)
	}
	if !level() {
		t.Error("the level was not applied")
	}
	p.writeFile("armory-agent.yml", "kubernetes: {accounts: [{name: prod, kubeconfigFile: DIR/two}]}")
	p.eventually("the account is restarted", func() bool { return p.records()["prod"] != before })
	if !level() {
		t.Error("the level was forgotten")
	}
	p.mu.Lock()
	served = p.served["prod"]
	p.mu.Unlock()
	must.NoError(t, served.ApplySettings(&linkv1.AccountSettings{}, nil))
	if level() {
		t.Error("the level remains after the bridge cleared it")
	}
}
