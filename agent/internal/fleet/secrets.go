package fleet

import (
	"context"
	"reflect"

	"github.com/fairlead/fairlead/agent/internal/secrets"
)

// readFrom has secrets read from there; true: that is another place than before. The lock is held.
func (f *Fleet) updateSecretReader(vault *secrets.Vault) bool {
	if f.secretReader != nil && reflect.DeepEqual(f.vault, vault) {
		return false
	}
	reader, err := secrets.New(secrets.Options{Vault: vault, Cloud: f.clouds})
	if err != nil {
		// The configuration was checked in the same way: a file that it names has changed since.
		f.log.Error("cannot apply the new secrets settings; keeping the previous settings", "error", err.Error())
		return false
	}
	f.secretReader, f.vault = reader, vault
	f.startSecretReader()
	return true
}

// keepReader keeps the tokens of the present reader alive, once run has begun. The lock is held.
func (f *Fleet) startSecretReader() {
	if f.stopSecretReader != nil {
		f.stopSecretReader()
	}
	if f.runCtx == nil || f.secretReader == nil {
		return
	}
	var ctx context.Context
	ctx, f.stopSecretReader = context.WithCancel(f.runCtx)
	reader := f.secretReader
	f.wg.Go(func() { reader.Run(ctx) })
}
