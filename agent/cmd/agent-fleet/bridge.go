package main

import (
	"flag"
	"fmt"
	"log/slog"
	"os"
	"strings"
	"time"

	"github.com/fairlead/fairlead/agent/internal/session"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// bridgeFlags are the flags that tell agents how to connect.
type bridgeFlags struct{ address, pin, tokenFile string }

func addBridgeFlags(flags *flag.FlagSet) *bridgeFlags {
	b := &bridgeFlags{}
	flags.StringVar(&b.address, "address", "", "bridge address, as host:port")
	flags.StringVar(&b.pin, "pin", "", "CA pin of the bridges")
	flags.StringVar(&b.tokenFile, "token-file", "", "file that contains an enrollment token for the accounts fleet-*")
	return b
}

// sessionConfig returns the configuration of one agent's session, with an agent's default limits.
func (b *bridgeFlags) sessionConfig(name string, log *slog.Logger) session.Config {
	return session.Config{
		Address: b.address,
		Trust:   session.TLSTrust{CAPin: b.pin},
		EnrollmentToken: func() (string, error) {
			text, err := os.ReadFile(b.tokenFile)
			return strings.TrimSpace(string(text)), err
		},
		Backoff: session.Backoff{
			MaxReconnectDelay: 5 * time.Second, BaseDelay: time.Second, MaxDelay: 30 * time.Second, Multiplier: 2,
			Jitter: 0.2,
		},
		AgentInfo: &linkv1.Agent{
			Name: name, Instance: fmt.Sprintf("%s-%d", name, os.Getpid()), Version: "fleet", Zone: name,
		},
		Log: log,
	}
}
