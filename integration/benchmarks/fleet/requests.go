package fleet

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"net/http"
	"time"

	"github.com/fairlead/fairlead/integration/benchmarks/internal/population"
	"github.com/fairlead/fairlead/testenv"
)

const tiny, platform = population.Tiny, population.Platform

// clusters adds the requests for its applications to a fleet.
type clusters struct{ *population.Clusters }

const (
	requestTimeout = 3 * time.Minute
	// maxTemporaryWorkloads is how many of churn's workloads a response may have. Only one exists at a time, but the
	// cache can lag behind their deletion.
	maxTemporaryWorkloads = 3
)

// object is a JSON object.
type object = map[string]any

// request is a GET request, with the number of items that a valid response has.
type request struct {
	name, path         string
	count              func(body []byte) (int, error)
	minItems, maxItems int
}

// response describes a valid response. The latency ends at its last byte, and excludes validation.
type response struct {
	milliseconds float64
	bytes        int
}

// send returns an error unless the response has status 200 and the expected number of items.
func (r request) send(ctx context.Context, client *testenv.REST) (response, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, client.URL+r.path, nil)
	if err != nil {
		return response{}, err
	}
	if client.Header != nil {
		req.Header = client.Header.Clone()
	}
	began := time.Now()
	resp, err := cmp.Or(client.Client, http.DefaultClient).Do(req)
	if err != nil {
		return response{}, err
	}
	defer func() { _ = resp.Body.Close() }()
	body, err := io.ReadAll(resp.Body)
	result := response{milliseconds: 1000 * time.Since(began).Seconds(), bytes: len(body)}
	if err == nil {
		err = r.validate(resp.StatusCode, body)
	}
	if err != nil {
		return response{}, fmt.Errorf("GET %s: %w: %.200s", r.path, err, body)
	}
	return result, nil
}

func (r request) validate(status int, body []byte) error {
	if status != http.StatusOK {
		return fmt.Errorf("status %d", status)
	}
	n, err := r.count(body)
	if err == nil && (n < r.minItems || n > r.maxItems) {
		err = fmt.Errorf("got %d items, expected %d to %d", n, r.minItems, r.maxItems)
	}
	return err
}

// view returns the request for a view of an application. The view "application" is the application itself.
func (c *clusters) view(application, view string) request {
	size := c.Sizes[application]
	r := request{name: view, path: "/applications/" + application + "/" + view, count: countItems,
		minItems: size.Workloads, maxItems: size.Workloads + maxTemporaryWorkloads}
	switch view {
	case "application":
		r.path, r.count = "/applications/"+application, countApplicationClusters
	case "clusters":
		r.count = countClusters
	case "serverGroups":
		r.count = withChildren(size.Pods)
	case "serverGroupManagers", "loadBalancers":
		r.count = withChildren(size.Workloads)
	}
	return r
}

// search returns Deck's search for an application. Clouddriver can return a resource once for each match: by its own
// name, by its cluster and by its application.
func search(application, kind string, resources int) request {
	const pageSize = 500
	return request{name: kind + " search", count: countSearchResults,
		path:     fmt.Sprintf("/search?pageSize=%d&q=%s&type=%s", pageSize, application, kind),
		minItems: min(resources, pageSize), maxItems: 3 * (resources + maxTemporaryWorkloads)}
}

// controlRequest reads one account from Clouddriver's memory. Its time shows what the request headers and the other
// processes add to any request.
func controlRequest(account string) request {
	return request{path: "/credentials/" + account, minItems: 1, maxItems: math.MaxInt,
		count: func(body []byte) (int, error) {
			var details struct{ Namespaces []string }
			err := json.Unmarshal(body, &details)
			return len(details.Namespaces), err
		}}
}

func (b *bench) accountsRequest(path string) request {
	n := len(b.accountNames())
	return request{path: path, count: countItems, minItems: n, maxItems: n}
}

// applicationsRequest expects the fleet's applications, and those of the lag probes and the pipelines.
func (b *bench) applicationsRequest(path string) request {
	return request{path: path, count: countItems, minItems: len(b.clusters.Sizes) + 2, maxItems: math.MaxInt}
}

func countItems(body []byte) (int, error) {
	var items []struct{}
	err := json.Unmarshal(body, &items)
	return len(items), err
}

// withChildren is like countItems, but also checks the total of the items' instances and server groups. A view is not
// a snapshot, so it can miss the pods that are replaced while Clouddriver reads it.
func withChildren(want int) func([]byte) (int, error) {
	return func(body []byte) (int, error) {
		var items []struct{ Instances, ServerGroups []struct{} }
		if err := json.Unmarshal(body, &items); err != nil {
			return 0, err
		}
		children := 0
		for _, item := range items {
			children += len(item.Instances) + len(item.ServerGroups)
		}
		if children < max(want*99/100, 1) {
			return 0, fmt.Errorf("got %d instances or server groups, expected %d", children, want)
		}
		return len(items), nil
	}
}

func countClusters(body []byte) (n int, err error) {
	var byAccount map[string][]json.RawMessage
	err = json.Unmarshal(body, &byAccount)
	for _, list := range byAccount {
		n += len(list)
	}
	return n, err
}

func countApplicationClusters(body []byte) (int, error) {
	var application struct{ Clusters json.RawMessage }
	if err := json.Unmarshal(body, &application); err != nil {
		return 0, err
	}
	return countClusters(application.Clusters)
}

func countSearchResults(body []byte) (int, error) {
	var sets []struct{ Results []struct{} }
	if err := json.Unmarshal(body, &sets); err != nil {
		return 0, err
	}
	if len(sets) == 0 {
		return 0, errors.New("no result set")
	}
	return len(sets[0].Results), nil
}

// countAccountViews returns 1 for the Deck plugin's account view, and 0 for a problem, which also has status 200.
func countAccountViews(body []byte) (int, error) {
	var view struct {
		Manifest struct{ Status struct{ Accounts *struct{} } }
	}
	if err := json.Unmarshal(body, &view); err != nil || view.Manifest.Status.Accounts == nil {
		return 0, err
	}
	return 1, nil
}
