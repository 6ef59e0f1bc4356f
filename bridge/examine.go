package bridge

import (
	"context"
	"errors"
	"fmt"

	"github.com/fairlead/fairlead/bridge/internal/config"
	"github.com/fairlead/fairlead/bridge/internal/doctor"
	"github.com/fairlead/fairlead/bridge/internal/identity"
	"github.com/fairlead/fairlead/bridge/internal/store"
	"github.com/fairlead/fairlead/proto/certfile"
)

// givenCertificate reads the certificate of agents.tls.certFile.
func givenCertificate(cfg *config.Config) doctor.Certificate {
	c := doctor.Certificate{What: fmt.Sprintf("agents.tls.certFile (%s)", cfg.Agents.TLS.CertFile)}
	pair, err := certfile.Open(given(cfg.Agents.TLS))
	if err != nil {
		c.Err = err
		return c
	}
	c.Leaf = pair.Get().Leaf
	return c
}

// keyFindings tells whether the key file opens what bridges keep in the database.
func keyFindings(ctx context.Context, cfg *config.Config, s *store.Store) []doctor.Finding {
	key, err := identity.ReadKey(cfg.KeyFile)
	if err != nil {
		return []doctor.Finding{{
			Check: "key-file",
			Level: doctor.Fault,
			Text:  err.Error(),
			Fix:   `mount this installation's encryption key file in the bridge; for a new installation, run "fairlead-bridge key create FILE"`,
		}}
	}
	err = s.Reach(ctx)
	if err == nil {
		err = identity.CheckKey(ctx, s, key)
	}
	switch {
	case errors.Is(err, identity.ErrWrongKey):
		return []doctor.Finding{{
			Check: "key-file",
			Level: doctor.Fault,
			Text: fmt.Sprintf("key file %s cannot decrypt the secrets in database %s: %v", cfg.KeyFile, s.Address(),
				err),
			Fix: "use the same key file for all bridges of an installation; if the file is lost, see docs/runbooks/lost-key.md",
		}}
	case err != nil:
		return []doctor.Finding{{
			Check: "key-file",
			Level: doctor.Skipped,
			Text:  "the database is unavailable, or no bridge has initialized it yet",
		}}
	}
	return []doctor.Finding{{
		Check: "key-file",
		Level: doctor.OK,
		Text:  "the key file decrypts the secrets in the database",
	}}
}
