package fastreads

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
)

// These are the indexes of the two Clouddrivers.
const fast, builtIn = 0, 1

func applicationPaths(application string) (paths []string) {
	for _, view := range []string{"", "/clusters", "/serverGroups", "/serverGroups?expand=true",
		"/serverGroupManagers", "/loadBalancers"} {
		paths = append(paths, "/applications/"+application+view)
	}
	return append(paths, "/search?pageSize=500&type=securityGroups&q="+application,
		"/applications?restricted=false", "/securityGroups")
}

func viewPaths() []string {
	paths := []string{"/applications", "/applications/shop/rawResources"}
	for _, application := range slices.Concat(applications, []string{"SHOP", "cafe", "unknown"}) {
		paths = append(paths, applicationPaths(application)...)
	}
	for _, kind := range []string{"securityGroups", "serverGroups", "clusters", "applications&platform=kubernetes"} {
		for _, query := range []string{"", "east", "billing", "cafe", "networkpolicy", "y_a", "deployment%20w"} {
			paths = append(paths, "/search?type="+kind+"&q="+query)
		}
	}
	slices.Sort(paths)
	return slices.Compact(paths)
}

// read returns a response as text. Lists are sorted, because Clouddriver builds them from hash sets.
func (f *fixture) read(ctx context.Context, clouddriver int, user, path string) (string, error) {
	client := f.RESTAs(user)
	client.URL = f.Clouddrivers[clouddriver].URL
	var response any
	err := client.Get(ctx, path, &response)
	if status, ok := errors.AsType[*testenv.StatusError](err); ok && status.Code < http.StatusInternalServerError {
		return http.StatusText(status.Code), nil
	}
	if err != nil {
		return "", err
	}
	sortLists(response)
	text, err := json.MarshalIndent(response, "", " ")
	return string(text), err
}

func sortLists(value any) {
	switch value := value.(type) {
	case map[string]any:
		for _, item := range value {
			sortLists(item)
		}
	case []any:
		for _, item := range value {
			sortLists(item)
		}
		slices.SortFunc(value, func(a, b any) int { return strings.Compare(fmt.Sprint(a), fmt.Sprint(b)) })
	}
}

// awaitAccounts waits until a user sees every application, with pods, in the accounts. It returns the last view.
func (f *fixture) awaitAccounts(t *testing.T, user string, accounts ...string) (view string) {
	t.Helper()
	for _, clouddriver := range []int{fast, builtIn} {
		for _, application := range applications {
			must.NoError(t, testenv.Wait(must.Context(t, 3*time.Minute), func(ctx context.Context) (err error) {
				view, err = f.read(ctx, clouddriver, user, "/applications/"+application+"/loadBalancers")
				for _, account := range accounts {
					if !strings.Contains(view, `"account": "`+account+`"`) || !strings.Contains(view, `"pod `) {
						return errors.Join(err, fmt.Errorf("%s lacks pods or %s: %.500s", application, account, view))
					}
				}
				return nil
			}))
		}
	}
	return view
}

// fingerprint returns a value that changes with each write to the cache. It does not rely on revisions.
func (f *fixture) fingerprint(t *testing.T) (value string) {
	t.Helper()
	var sums []string
	for _, kind := range append([]string{"applications", "clusters"}, polledKinds...) {
		for _, table := range []string{kind, kind + "_rel"} {
			sums = append(sums, "(SELECT COALESCE(SUM(last_updated), 0) FROM cats_v1_"+table+")")
		}
	}
	must.NoError(t, f.db.QueryRowContext(t.Context(), "SELECT CONCAT("+strings.Join(sums, ", ")+")").Scan(&value))
	return value
}

// compareAs compares the two responses to each request. It repeats a request only if the tables have changed meanwhile,
// so a fast read that is older than the tables fails the test.
func (f *fixture) compareAs(t *testing.T, user string, paths []string) {
	t.Helper()
	ctx := must.Context(t, 5*time.Minute)
	for len(paths) > 0 {
		before := f.fingerprint(t)
		got, err := f.read(ctx, fast, user, paths[0])
		must.NoError(t, err)
		want, err := f.read(ctx, builtIn, user, paths[0])
		must.NoError(t, err)
		if got == want {
			paths = paths[1:]
		} else if f.fingerprint(t) == before {
			t.Fatalf("%s as %s (-Clouddriver +fast):\n%s", paths[0], user, cmp.Diff(want, got))
		}
	}
}

// compareAll reads as the developer first, to show that filtering a response removes nothing for other users.
func (f *fixture) compareAll(t *testing.T) {
	t.Helper()
	f.compareAs(t, testenv.DeveloperUser, viewPaths())
	f.compareAs(t, testenv.AdminUser, viewPaths())
}

// compareDuringChurn compares views while changes arrive. Concurrent requests make fast reads race with the writes.
func (f *fixture) compareDuringChurn(t *testing.T, churn *churn, rounds int) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	var readers sync.WaitGroup
	defer readers.Wait()
	defer cancel()
	readers.Go(func() {
		for n := 0; ctx.Err() == nil; n++ {
			for _, path := range applicationPaths(applications[n%len(applications)]) {
				if _, err := f.read(ctx, fast, testenv.WriterUser, path); err != nil && ctx.Err() == nil {
					t.Error(err)
					return
				}
			}
		}
	})
	for round := range rounds {
		for cluster := range f.Clusters {
			churn.change(t, cluster)
		}
		churn.changePod(t, round%len(f.Clusters))
		f.compareAs(t, testenv.DeveloperUser, applicationPaths(applications[round%len(applications)]))
	}
	cancel()
	f.compareAll(t)
}
