package execute

import (
	"net/http"
	"testing"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

func TestIsPathNotFound_DistinguishesPathFromResource(t *testing.T) {
	pods := schema.GroupResource{Resource: "pods"}
	withoutStatus := func(code int) error {
		return apierrors.NewGenericServerResponse(code, http.MethodGet, pods, "web", "", 0, true)
	}
	for name, c := range map[string]struct {
		err  error
		want bool
	}{
		"path":         {withoutStatus(http.StatusNotFound), true},
		"resource":     {apierrors.NewNotFound(pods, "web"), false},
		"no details":   {&apierrors.StatusError{ErrStatus: metav1.Status{Code: http.StatusNotFound}}, false},
		"other status": {withoutStatus(http.StatusBadGateway), false},
	} {
		if got := isPathNotFound(c.err); got != c.want {
			t.Errorf("%s: got %t, want %t", name, got, c.want)
		}
	}
}
