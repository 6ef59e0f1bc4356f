// Command fairlead manages Fairlead's bridges, agents and accounts through a bridge's admin API.
package main

import (
	"context"
	"os"
	"os/signal"
	"syscall"

	"github.com/fairlead/fairlead/bridge/internal/cli"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, os.Interrupt)
	defer stop()
	if code := cli.Run(ctx); code != 0 {
		os.Exit(code)
	}
}
