package cluster

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/agent/internal/config"
	"github.com/fairlead/fairlead/internal/cachefields"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/proto/cats"
	"github.com/fairlead/fairlead/testenv/fakekube"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
)

// A fake API server counts the pages. Another test checks the results against a real API server.
func TestFetch_StopsListingWhenAllKeysAreFound(t *testing.T) {
	t.Parallel()
	fake := fakekube.Start(t).Add("fetch")
	const objects = 3*pageSize + 1
	for i := range objects {
		if err := fake.Put("configmaps", "default", fmt.Sprintf("c-%05d", i), []byte(`{"data":{}}`)); err != nil {
			t.Fatal(err)
		}
	}
	kubeconfig, err := fake.Kubeconfig()
	if err != nil {
		t.Fatal(err)
	}
	account := config.Account{Name: "acct", KubeconfigFile: filepath.Join(t.TempDir(), "kubeconfig")}
	if err := os.WriteFile(account.KubeconfigFile, kubeconfig, 0o600); err != nil {
		t.Fatal(err)
	}
	c, err := New(account, Options{UserAgent: "fairlead-test"})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	for _, test := range []struct {
		last         string
		pages, found int
	}{
		{"c-00030", 1, 30},
		{fmt.Sprintf("c-%05d", pageSize+1), 2, 30},
		{"not-there", 4, 29},
	} {
		var keys []cats.Key
		for i := range maxIndividualGets + 9 {
			keys = append(keys, cats.Key{Type: "configMap", Scope: "default", Name: fmt.Sprintf("c-%05d", i)})
		}
		keys = append(keys, cats.Key{Type: "configMap", Scope: "default", Name: test.last})
		before, found, missing := fake.RequestCount("list", "configmaps"), 0, 0
		err := c.Fetch(context.Background(), "configMap", keys,
			func(_ cats.Key, object map[string]any, err error) error {
				switch {
				case apierrors.IsNotFound(err):
					missing++
				case err != nil:
					return err
				case object["kind"] == "ConfigMap":
					found++
				}
				return nil
			})
		if pages := fake.RequestCount("list", "configmaps") - before; err != nil || pages != test.pages ||
			found != test.found || found+missing != len(keys) {
			t.Errorf("up to %s: %d pages, %d found, %d missing, %v; want %d pages, %d found", test.last, pages, found,
				missing, err, test.pages, test.found)
		}
	}
}

// fetchKeys returns keys in the namespace default: one for name, and others for absent resources.
func fetchKeys(t cats.Type, name string, others int) (keys []cats.Key) {
	for _, name := range append(numberedNamespaces(others), name) {
		keys = append(keys, cats.Key{Type: t, Scope: "default", Name: name})
	}
	return keys
}

func TestFetch_ReturnsOnlyCachedFields(t *testing.T) {
	t.Parallel()
	f, fake, proxy := newProxiedFakeFixture(t, "default")
	must.NoError(t, fake.Put("secrets", "default", "s", []byte(`{"data":{"password":"aHVudGVyMg=="}}`)))
	proxy.failPaths(http.StatusForbidden, "/v1/secrets") // The account may not list across namespaces.
	for _, mode := range []cachefields.Mode{cachefields.Full, cachefields.Reduced} {
		for _, others := range []int{0, maxIndividualGets} {
			f.cluster.cacheFields = mode
			var found string
			must.NoError(t, f.cluster.Fetch(t.Context(), "secret", fetchKeys("secret", "s", others),
				func(_ cats.Key, object map[string]any, err error) error {
					if err == nil {
						found = fmt.Sprint(object)
					}
					return nil
				}))
			hasVersion := strings.Contains(found, "resourceVersion")
			if found == "" || strings.Contains(found, "aHVudGVyMg") || hasVersion != (mode == cachefields.Full) {
				t.Errorf("%s fields, %d other keys: got %q", mode, others, found)
			}
		}
	}
}

func TestFetch_DoesNotReportUnreadResourceAsAbsent(t *testing.T) {
	t.Parallel()
	f, _, proxy := newProxiedFakeFixture(t)
	for status, body := range map[int]string{
		http.StatusInternalServerError: failureStatus(500, "InternalError", "etcd is full"),
		http.StatusForbidden:           failureStatus(403, "Forbidden", "no role"),
		http.StatusOK:                  `{"metadata":{"resourceVersion":"7"},"items":[`,
	} {
		proxy.rejectPaths(func(path string) bool { return strings.Contains(path, "/configmaps") }, status, body)
		for _, others := range []int{0, maxIndividualGets} {
			err := f.cluster.Fetch(t.Context(), "configMap", fetchKeys("configMap", "c", others),
				func(_ cats.Key, _ map[string]any, err error) error { return err })
			if err == nil || apierrors.IsNotFound(err) || errors.Is(err, ErrExcluded) {
				t.Errorf("status %d, %d other keys: got %v", status, others, err)
			}
		}
	}

	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	for _, others := range []int{0, maxIndividualGets} {
		err := f.cluster.Fetch(ctx, "configMap", fetchKeys("configMap", "c", others),
			func(cats.Key, map[string]any, error) error { return nil })
		if !errors.Is(err, context.Canceled) {
			t.Errorf("%d other keys: got %v after a cancellation", others, err)
		}
	}
}
