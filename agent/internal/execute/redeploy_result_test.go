package execute

import (
	"errors"
	"io"
	"testing"

	utilerrors "k8s.io/apimachinery/pkg/util/errors"
)

func TestFirstError_UnwrapsNestedLists(t *testing.T) {
	list := utilerrors.NewAggregate([]error{io.EOF, errors.New("second")})
	for _, err := range []error{io.EOF, list, utilerrors.NewAggregate([]error{list})} {
		if got := firstError(err); got.Error() != io.EOF.Error() {
			t.Errorf("%v: got %v, want only the first error", err, got)
		}
	}
}
