package testenv

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"testing"

	"github.com/fairlead/fairlead/testenv/internal/fixture"
)

// These are the values of Options.StockKubectl.
const (
	// CurrentKubectl has the version of the agent's libraries.
	CurrentKubectl = "current"
	// ImageKubectl is the default kubectl of Clouddriver's official images up to 2026.2.
	ImageKubectl = "1.22"
)

// KubectlVariable is the environment variable that sets the default of Options.StockKubectl in tests.
const KubectlVariable = "FAIRLEAD_TEST_KUBECTL"

// ImageKubectlProgram returns the path of kubectl 1.22, and installs it if necessary. It skips the test if that version
// is unavailable.
func ImageKubectlProgram(t testing.TB) string {
	t.Helper()
	program, err := fixture.OpenCache(t).ImageKubectl(t.Context())
	SkipIfMissing(t, "the kubectl of Clouddriver's images", err)
	return program
}

// validateStockKubectl applies the default of StockKubectl and rejects an invalid value.
func (o *Options) validateStockKubectl() error {
	if o.forTest && o.Stock {
		o.StockKubectl = cmp.Or(o.StockKubectl, os.Getenv(KubectlVariable))
	}

	switch o.StockKubectl {
	case "", CurrentKubectl:
		return nil
	case ImageKubectl:
		if !o.Stock {
			return errors.New("--stock-kubectl requires --stock")
		}
		return nil
	}
	return fmt.Errorf("no kubectl %q: choose %s or %s", o.StockKubectl, CurrentKubectl, ImageKubectl)
}

// findStockKubectl returns the path of the kubectl that stock accounts run.
func (u *launcher) findStockKubectl(ctx context.Context) (string, error) {
	if u.options.StockKubectl == ImageKubectl {
		return u.cache.ImageKubectl(ctx)
	}
	return u.kubectl.get(ctx)
}
