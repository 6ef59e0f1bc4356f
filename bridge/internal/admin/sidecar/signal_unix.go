//go:build unix

package sidecar

import (
	"os"
	"os/signal"
	"syscall"
)

// notifyForwardedSignals relays SIGUSR1, which toggles the bridge's debug logging.
func notifyForwardedSignals(signals chan<- os.Signal) { signal.Notify(signals, syscall.SIGUSR1) }
