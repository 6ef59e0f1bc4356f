package execute

import (
	"net/http"
	"strings"
	"testing"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/fairlead/fairlead/internal/cachefields"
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

func TestList_ReducesFieldsOnlyForPolling(t *testing.T) {
	runInMemory(t, func(t *testing.T, f *diagnoseFixture) {
		f.mustRun(apply(deployment("web", "i", 0, `,"env":[{"name":"A","value":"hunter2"}]`)).op("default"))
		for _, c := range []struct {
			mode                             cachefields.Mode
			poll, allNamespaces, wantReduced bool
		}{
			{mode: cachefields.Reduced, poll: true, wantReduced: true},
			{mode: cachefields.Reduced, poll: true, allNamespaces: true, wantReduced: true},
			{mode: cachefields.Reduced},
			{mode: cachefields.Full, poll: true},
		} {
			f.Executor = New(f.cluster, Options{CacheFields: c.mode})
			op := list("deploy", "", "").op("default")
			op.GetList().Poll, op.GetList().AllNamespaces = c.poll, c.allNamespaces

			got := f.mustRun(op)

			if !strings.Contains(got, `"web"`) || strings.Contains(got, "hunter2") == c.wantReduced {
				t.Errorf("%+v: got %s", c, got)
			}
		}
	})
}

func TestList_KeepsSelectorsForAllNamespaces(t *testing.T) {
	runInMemory(t, func(t *testing.T, f *diagnoseFixture) {
		op := list("cm", "a=b", "metadata.name=cm").op("default")
		op.GetList().AllNamespaces = true

		f.mustRun(op)

		got := f.requests[0].URL
		if got.Path != "/api/v1/configmaps" || got.Query().Get("labelSelector") != "a=b" ||
			got.Query().Get("fieldSelector") != "metadata.name=cm" {
			t.Errorf("got the request %s", got)
		}
	})
}
