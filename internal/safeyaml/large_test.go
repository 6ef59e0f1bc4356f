package safeyaml

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fairlead/fairlead/internal/limits"
	"github.com/fairlead/fairlead/internal/testing/largeyaml"
	"github.com/fairlead/fairlead/internal/testing/must"
)

// occupy replaces a pool with a pool of the test's bubble that has no free decoder.
func occupy(t *testing.T, pool *decoderPool) {
	original := *pool
	t.Cleanup(func() { *pool = original })
	*pool = make(decoderPool, 1)
	*pool <- struct{}{}
}

func TestReader_WaitsForDecoderUntilDeadline(t *testing.T) {
	large := []byte(largeyaml.Dense(minLargeYAMLValues))
	largeJSON := []byte(`{"a":[` + strings.Repeat("0,", minLargeJSONValues) + "0]}")
	ignore := func([]byte) error { return nil }
	for name, read := range map[string]func() error{
		"CheckManifests": func() error { return CheckManifests(large) },
		"Unmarshal":      func() error { return Unmarshal(large, new(any)) },
		"VisitManifests": func() error { return VisitManifests(largeJSON, ignore) },
		"ToJSON":         func() error { _, err := ToJSON(largeJSON); return err },
	} {
		synctest.Test(t, func(t *testing.T) {
			occupy(t, &largeDecoders)
			start := time.Now()
			err := read()
			if !errors.Is(err, ErrBusy) || !IsRejection(err) || time.Since(start) != limits.DecoderQueueTimeout {
				t.Errorf("%s: got %v after %s", name, err, time.Since(start))
			}

			time.AfterFunc(time.Second, func() { <-largeDecoders })
			must.NoError(t, read())
			if len(largeDecoders) > 0 {
				t.Errorf("%s kept its decoder", name)
			}
		})
	}
}

func TestReader_SmallerInputDoesNotWaitForLargerInput(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		medium := []byte(largeyaml.Dense(minMediumYAMLValues))
		occupy(t, &largeDecoders)
		must.NoError(t, CheckManifests(medium))

		occupy(t, &mediumDecoders)
		must.NoError(t, CheckManifests([]byte(largeyaml.Dense(100))))
		if err := CheckManifests(medium); !errors.Is(err, ErrBusy) {
			t.Errorf("got %v, want %v", err, ErrBusy)
		}
	})
}
