// Command dex is a minimal build of the real Dex server for tests. It keeps its state in memory, logs users in with
// passwords, and rotates refresh tokens. Dex's own command would add its SQL, etcd and Kubernetes storage to the build.
//
//	dex CONFIG.json
//
// Dex's module path has no major version, so go.mod names release 2.45.1 by its commit.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"time"

	"github.com/dexidp/dex/server"
	"github.com/dexidp/dex/server/signer"
	"github.com/dexidp/dex/storage"
	"github.com/dexidp/dex/storage/memory"
	"golang.org/x/crypto/bcrypt"
)

// config is the content of the configuration file, which testenv.Dex writes.
type config struct {
	Issuer, Address string
	IDTokenTTL      time.Duration
	Clients         []storage.Client
	Users           []struct {
		Email, Password string
		Groups          []string
	}
}

func main() {
	if err := run(context.Background()); err != nil {
		fmt.Fprintln(os.Stderr, "dex:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context) error {
	if len(os.Args) != 2 {
		return errors.New("usage: dex CONFIG.json")
	}
	content, err := os.ReadFile(os.Args[1])
	if err != nil {
		return err
	}
	var c config
	if err := json.Unmarshal(content, &c); err != nil {
		return err
	}
	log := slog.Default()
	store, err := newStorage(c, log)
	if err != nil {
		return err
	}
	keys, err := (&signer.LocalConfig{KeysRotationPeriod: "6h"}).Open(ctx, store, c.IDTokenTTL, time.Now, log)
	if err != nil {
		return err
	}
	// Dex's parameter is DisableRotation, whatever its name says. No reuse interval makes each token single-use.
	refreshPolicy, err := server.NewRefreshTokenPolicy(log, false, "", "", "")
	if err != nil {
		return err
	}
	handler, err := server.NewServer(ctx, server.Config{Issuer: c.Issuer, Storage: store, Signer: keys, Logger: log,
		IDTokensValidFor: c.IDTokenTTL, RefreshTokenPolicy: refreshPolicy})
	if err != nil {
		return err
	}
	return (&http.Server{Addr: c.Address, Handler: handler, ReadHeaderTimeout: time.Minute}).ListenAndServe()
}

func newStorage(c config, log *slog.Logger) (storage.Storage, error) {
	var passwords []storage.Password
	for _, user := range c.Users {
		hash, err := bcrypt.GenerateFromPassword([]byte(user.Password), bcrypt.DefaultCost)
		if err != nil {
			return nil, err
		}
		passwords = append(passwords, storage.Password{Email: user.Email, Hash: hash, Username: user.Email,
			UserID: user.Email, Groups: user.Groups})
	}
	store := storage.WithStaticPasswords(storage.WithStaticClients(memory.New(log), c.Clients), passwords, log)
	return storage.WithStaticConnectors(store,
		[]storage.Connector{{ID: server.LocalConnector, Type: server.LocalConnector, Name: "Email"}}), nil
}
