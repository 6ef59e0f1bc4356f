package doctor

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/base/dsn"
	"github.com/fairlead/fairlead/bridge/internal/core/config"
	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/bridge/internal/core/identity/trust"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/proto/certfile"
)

// RunOffline runs the checks that need only the configuration, for a bridge that does not start. Findings that prevent
// startup come first.
func RunOffline(ctx context.Context, cfg *config.Config, version string, profiles []Profile) []Finding {
	target := &Target{Config: cfg, BridgeVersion: version, Profiles: profiles, Now: time.Now()}
	if _, err := cfg.Database.Password(); err != nil {
		return append([]Finding{{
			Check: "database-password",
			Level: Fault,
			Code:  reasoncode.CredentialsUnavailable,
			Text:  err.Error(),
			Fix:   "mount the Secret with the password at that path, and make it readable by the bridge's user",
		}}, Run(ctx, target)...)
	}
	db, err := store.Open(store.Options{DSN: cfg.Database.DSN, Password: cfg.Database.Password, MaxConnections: 1})
	if err != nil {
		findings := Finding{Check: "database-dsn", Level: Fault, Code: reasoncode.InvalidConfiguration,
			Text: err.Error(),
			Fix:  "set database.dsn in the format " + dsn.Formats}
		if errors.Is(err, store.ErrCAFile) {
			findings.Check = "database-ca"
			findings.Fix = "mount the database's CA bundle, in PEM format, at the path in database.caFile " +
				"(see docs/reference/databases.md#tls)"
		}
		return append([]Finding{findings}, Run(ctx, target)...)
	}
	defer func() { _ = db.Close() }()
	target.Database, target.DatabaseAddress = db, db.Address()
	target.AccountsHeader = storedAccountsHeader(ctx, cfg, db, profiles)
	if file := cfg.Agents.TLS.CertFile; file != "" {
		target.Certificates = append(target.Certificates, loadAgentsCertificate(cfg))
	}
	return append(checkKeyFile(ctx, cfg, db), Run(ctx, target)...)
}

// loadAgentsCertificate loads the certificate in agents.tls.certFile.
func loadAgentsCertificate(cfg *config.Config) Certificate {
	c := Certificate{Description: fmt.Sprintf("agents.tls.certFile (%s)", cfg.Agents.TLS.CertFile)}
	pair, err := certfile.Open(trust.CertificateFiles(cfg.Agents.TLS))
	if err != nil {
		c.Err = err
		return c
	}
	c.Leaf = pair.Get().Leaf
	return c
}

// checkKeyFile checks that the key file decrypts the secrets in the database.
func checkKeyFile(ctx context.Context, cfg *config.Config, s *store.Store) []Finding {
	key, err := identity.ReadKeyring(cfg.KeyFile)
	if err != nil {
		return []Finding{{
			Check: "key-file",
			Level: Fault,
			Code:  reasoncode.InvalidConfiguration,
			Text:  err.Error(),
			Fix:   `mount this installation's encryption key file in the bridge, or for a new installation, run "fairlead-bridge key create FILE"`,
		}}
	}
	err = s.CheckConnection(ctx)
	if err == nil {
		err = identity.CheckKey(ctx, s, key)
	}
	switch {
	case errors.Is(err, identity.ErrWrongKey):
		if other, found := FindOtherInstallation(ctx, cfg, s); found {
			return []Finding{other}
		}
		return []Finding{{
			Check: "key-file",
			Level: Fault,
			Code:  reasoncode.Mismatch,
			Text: fmt.Sprintf("key file %s cannot decrypt the secrets in database %s: %v", cfg.KeyFile, s.Address(),
				err),
			Fix: "use a separate database for each Spinnaker, and the same key file for all of its bridges " +
				"(if the file is lost, see docs/reference/recovery.md#lost-encryption-key)",
		}}
	case err != nil:
		return []Finding{{
			Check: "key-file",
			Level: Skipped,
			Text:  "the database cannot be read, or no bridge has initialized it yet",
		}}
	}
	return []Finding{{
		Check: "key-file",
		Level: OK,
		Text:  "the key file decrypts the secrets in the database",
	}}
}

const accountNamesTimeout = 5 * time.Second

// storedAccountsHeader returns the header for the accounts and groups in the database, the configuration and the
// profiles. It returns nil if the database cannot be read; the database checks report why.
func storedAccountsHeader(ctx context.Context, cfg *config.Config, database *store.Store,
	profiles []Profile) *AccountsHeader {
	ctx, cancel := context.WithTimeout(ctx, accountNamesTimeout)
	defer cancel()
	revisions, err := database.AccountRevisions(ctx)
	if err != nil {
		return nil
	}
	groups, err := database.Groups(ctx)
	if err != nil {
		return nil
	}
	names := slices.Collect(maps.Keys(revisions))
	for _, group := range groups {
		names = append(names, group.Name)
	}
	for _, group := range cfg.Accounts.Groups {
		names = append(names, group.Name)
	}
	return NewAccountsHeader(names, profiles)
}
