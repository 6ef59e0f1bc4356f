package store_test

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
)

func TestCheckConnection_TimesOut(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0") // never accepts, so connections stay in the backlog
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	s, err := store.Open(store.Options{DSN: "u@tcp(" + listener.Addr().String() + ")/clouddriver",
		Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	err = s.CheckConnectionWithTimeout(t.Context(), 20*time.Millisecond)
	if err == nil || !strings.Contains(err.Error(), listener.Addr().String()+"/clouddriver did not respond within 20ms") {
		t.Errorf("got %v, want a timeout with the address", err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := s.CheckConnection(ctx); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v, want context.Canceled", err)
	}
}
