package kubectl

import (
	"errors"
	"testing"

	"github.com/fairlead/fairlead/internal/safeyaml"
)

func TestInputError_IsRetryableOnlyIfBusy(t *testing.T) {
	for cause, want := range map[error]bool{safeyaml.ErrBusy: true, errors.New("too large"): false} {
		err, hasMethod := inputError("patch", cause).(interface{ NotStarted() bool })
		if got := hasMethod && err.NotStarted(); got != want {
			t.Errorf("%v: got NotStarted %t, want %t", cause, got, want)
		}
	}
}
