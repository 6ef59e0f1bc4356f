package main

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/fairlead/fairlead/bridge/internal/bridgetest"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

func TestAccountWatch_ReportsOnlyChanges(t *testing.T) {
	filter, err := newAccountFilter([]string{"prod-*"}, []string{"connected"}, "")
	if err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	w := &accountWatch{options: &options{output: "yaml"}, filter: filter, out: &out}
	accounts := sampleAccounts()
	expect := func(want ...string) {
		t.Helper()
		changes := w.changes(accounts)
		if got := namesOf(changes, (*adminv1.Account).GetName); !slices.Equal(got, want) {
			t.Errorf("got changes %v, want %v", got, want)
		}
		if err := w.print(changes); err != nil {
			t.Fatal(err)
		}
	}
	expect("prod-ap", "prod-eu")
	accounts[0].Problem, accounts[2].LastSeen = "not watched", timestamppb.Now()
	expect()
	accounts[1].Problem = "another problem"
	expect("prod-ap")
	accounts[2].State, accounts[3].State = "stale", "connected"
	expect("prod-eu", "prod-us")
	accounts = accounts[2:]
	expect("prod-ap")
	expect()
	if text := out.String(); strings.Count(text, "---\n") != 6 || !strings.Contains(text, "state: removed") {
		t.Errorf("want six YAML documents, the last for a removed account:\n%s", text)
	}
}

func TestAccountWatch_SurvivesABridgeRestart(t *testing.T) {
	b, _ := begin(t, "test")
	b.Agent(bridgetest.Hello("agent-1", "prod"))
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	o, writes, done := &options{terminal: func(any) bool { return false }}, make(lineWriter, 100), make(chan error, 1)
	c := newCommand(o)
	c.SetOut(writes)
	c.SetErr(writes)
	c.SetArgs([]string{"account", "list", "--watch"})
	go func() { done <- c.ExecuteContext(ctx) }()
	var out string
	await := func(want string) {
		t.Helper()
		for timeout := time.After(time.Minute); !strings.Contains(strings.Join(strings.Fields(out), " "), want); {
			select {
			case text := <-writes:
				out += text
			case err := <-done:
				t.Fatalf("the watch ended with %v:\n%s", err, out)
			case <-timeout:
				t.Fatalf("the watch did not print %q:\n%s", want, out)
			}
		}
	}
	await("prod Healthy Connected")
	if err := b.Stop(); err != nil {
		t.Fatal(err)
	}
	await("Cannot list accounts; retrying")
	bridgetest.Run(t, b.Config).UntilReady()
	await("Reconnected.")
	await("prod Disconnected")
	expectOutput(t, "account remove prod --yes", 0)
	await("the account was removed")
	interrupt()
	if err := <-done; o.codeOf(err) != exitInterrupted || strings.Count(out, "HEALTH") != 1 {
		t.Errorf("got %v, want an interruption and one heading:\n%s", err, out)
	}
}
