package robustness

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"

	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/testing/must"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/testenv"
)

// maxReportedDifferences keeps the output of a systematic bug short.
const maxReportedDifferences = 12

// checkCache checks that no account is healthy with stale rows.
//
// It never waits for the rows to become correct, because the bridges would eventually repair a lost write. Instead, it
// changes a sentinel of each kind. Changes of a kind reach the cache in order, so the rows must be correct as soon as
// the sentinels are. Only damaged tables may take time to be repaired.
func (h *history) checkCache(t *testing.T, when string) {
	h.record("check of the cache %s", when)
	var differences []string
	lastReason := ""
	await(t, "a comparison of the cache "+when, func(ctx context.Context) (err error) {
		differences, err = h.compareCache(ctx)
		if h.plan.severity == damaging && len(differences) > 0 {
			return errors.New(summarize(differences))
		}
		if err != nil && err.Error() != lastReason {
			lastReason = err.Error()
			h.record("  inconclusive: %s", lastReason)
		}
		return err
	})
	if len(differences) > 0 {
		t.Errorf("the accounts are healthy %s, but %s", when, summarize(differences))
	}
}

func summarize(differences []string) string {
	slices.Sort(differences)
	shown := differences[:min(len(differences), maxReportedDifferences)]
	return fmt.Sprintf("%d rows and links are wrong:\n%s", len(differences), strings.Join(shown, "\n"))
}

// compareCache returns the differences between the tables and the cluster. It returns an error if the comparison is
// inconclusive, because an account was unhealthy or moved, or the cluster changed.
func (i *install) compareCache(ctx context.Context) (differences []string, err error) {
	epochs, err := i.readHealthyEpochs(ctx)
	if err != nil {
		return nil, err
	}
	// A sentinel that is part of a new list is not ordered with the rest of that list. The second one is.
	if err := i.flushCache(ctx); err != nil {
		return nil, err
	}
	live, err := i.listCluster(ctx)
	if err != nil {
		return nil, err
	}
	if err := i.flushCache(ctx); err != nil {
		return nil, err
	}

	for _, account := range accountNames() {
		want, err := renderTables(account, live[account])
		if err != nil {
			return nil, err
		}
		got, err := i.readTables(ctx, account)
		if err != nil {
			return nil, err
		}
		differences = append(differences, diffTables(want, got)...)
	}

	liveAfter, err := i.listCluster(ctx)
	if err != nil {
		return nil, err
	}
	if !reflect.DeepEqual(live, liveAfter) {
		return nil, errors.New("the cluster is still changing")
	}
	epochsAfter, err := i.readHealthyEpochs(ctx)
	if err != nil {
		return nil, err
	}
	if !maps.Equal(epochs, epochsAfter) {
		return nil, fmt.Errorf("the epochs changed from %v to %v", epochs, epochsAfter)
	}
	return differences, nil
}

// readHealthyEpochs returns the epoch of each account. It returns an error unless all bridges report all accounts as
// healthy and synced.
func (i *install) readHealthyEpochs(ctx context.Context) (map[string]string, error) {
	for n, admin := range i.admins {
		for _, name := range accountNames() {
			response, err := admin.GetAccount(ctx, connect.NewRequest(&adminv1.GetAccountRequest{Name: name}))
			if err != nil {
				return nil, fmt.Errorf("bridge %d: %w", n, err)
			}
			if a := response.Msg.GetAccount(); !claimsCurrentRows(a) {
				return nil, fmt.Errorf("bridge %d: account %s is %s (%s), with the pending kinds %v", n, name,
					a.GetHealth(), a.GetProblem(), a.GetKindsPending())
			}
		}
	}
	return i.queryPairs(ctx, "SELECT account, epoch FROM fairlead_fence")
}

func claimsCurrentRows(a *adminv1.Account) bool {
	if len(a.GetKindsPending()) > 0 {
		return false
	}
	// The warning about repeated disconnects stays for a minute, and does not excuse stale rows.
	return a.GetHealth() == "healthy" || a.GetProblemCode() == string(reasoncode.AgentUnstable)
}

// listCluster returns the cached resources of each account, except for the sentinels.
func (i *install) listCluster(ctx context.Context) (map[string][]unstructured.Unstructured, error) {
	live := map[string][]unstructured.Unstructured{}
	for _, kind := range cachedKinds() {
		list, err := i.resources(kind, metav1.NamespaceAll).List(ctx, metav1.ListOptions{})
		if err != nil {
			return nil, err
		}
		for _, object := range list.Items {
			if slices.Contains(accountNames(), object.GetNamespace()) && !isSentinel(object.GetName()) {
				live[object.GetNamespace()] = append(live[object.GetNamespace()], object)
			}
		}
	}
	return live, nil
}

func isSentinel(nameOrID string) bool { return strings.Contains(nameOrID, sentinelName) }

// flushCache changes the sentinel of each kind in each account, and waits until the rows have that change.
func (i *install) flushCache(ctx context.Context) error {
	mark := fmt.Sprint("m", time.Now().UnixNano())
	change := fmt.Appendf(nil, `{"metadata":{"labels":{"mark":%q}}}`, mark)
	for _, kind := range cachedKinds() {
		list, err := i.resources(kind, metav1.NamespaceAll).List(ctx, metav1.ListOptions{})
		if err != nil {
			return err
		}
		for _, object := range list.Items {
			if !isSentinel(object.GetName()) {
				continue
			}
			resources := i.resources(kind, object.GetNamespace())
			_, err := resources.Patch(ctx, object.GetName(), types.MergePatchType, change, metav1.PatchOptions{})
			if err != nil {
				return err
			}
		}
	}
	return testenv.Wait(ctx, func(ctx context.Context) error {
		for _, kind := range cachedKinds() {
			marked, err := i.queryPairs(ctx, "SELECT id, agent FROM cats_v1_"+kind+" WHERE body LIKE ?", "%"+mark+"%")
			if err != nil {
				return err
			}
			if len(marked) != len(accountNames()) {
				return fmt.Errorf("a change of each account's %s has reached only the rows %v", kind, marked)
			}
		}
		return nil
	})
}

func diffTables(want, got tables) (differences []string) {
	for item, body := range want {
		cached, exists := got[item]
		if !exists {
			differences = append(differences, "missing: "+item)
			continue
		}
		if field := findStaleField(body, cached); field != "" {
			differences = append(differences, fmt.Sprintf("stale:   %s: %s", item, field))
		}
	}
	for item := range got {
		if _, exists := want[item]; !exists {
			differences = append(differences, "extra:   "+item)
		}
	}
	return differences
}

// findStaleField describes a field in which two rows differ, or returns "". A reduced row omits most fields, but never
// the labels, which each step changes.
func findStaleField(want, got string) string {
	if want == "" {
		return "" // A link has no body.
	}
	var wantRow, gotRow map[string]any
	if err := errors.Join(json.Unmarshal([]byte(want), &wantRow), json.Unmarshal([]byte(got), &gotRow)); err != nil {
		return err.Error()
	}
	for _, field := range []string{"metadata.uid", "metadata.labels", "metadata.resourceVersion", "spec.replicas",
		"spec.selector", "status.readyReplicas", "status.phase"} {
		path := strings.Split("attributes.manifest."+field, ".")
		wantValue, _, _ := unstructured.NestedFieldNoCopy(wantRow, path...)
		gotValue, isCached, _ := unstructured.NestedFieldNoCopy(gotRow, path...)
		if !isCached && field != "metadata.labels" {
			continue
		}
		if !reflect.DeepEqual(wantValue, gotValue) {
			return fmt.Sprintf("%s is %v, want %v", field, gotValue, wantValue)
		}
	}
	return ""
}

// readSteadyRows returns the time of the last write, and any body, of each row and link of the steady resources.
func (i *install) readSteadyRows(t *testing.T) map[string]string {
	t.Helper()
	await(t, "the rows of the steady resources", i.flushCache)
	rows := map[string]string{}
	for _, kind := range tableTypes() {
		for _, query := range []string{
			"SELECT CONCAT(agent, ' ', id), CONCAT(last_updated, ' ', body) FROM cats_v1_%s WHERE id LIKE ?",
			"SELECT CONCAT(rel_agent, ' ', id, ' -> ', rel_id), last_updated FROM cats_v1_%s_rel WHERE id LIKE ?",
		} {
			found, err := i.queryPairs(t.Context(), fmt.Sprintf(query, kind), "%:"+steadyName+"%")
			must.NoError(t, err)
			maps.Copy(rows, found)
		}
	}
	return rows
}

// checkSteadyRows checks that no fault has caused a delete or a write of a resource that has not changed.
func (h *history) checkSteadyRows(t *testing.T, before map[string]string) {
	if len(before) < len(accountNames())*len(cachedKinds()) {
		t.Fatalf("the steady resources have only the rows %v", before)
	}
	if h.plan.severity == damaging {
		return
	}
	wasRemoved := slices.ContainsFunc(h.closures, func(c closure) bool { return c.account == soleAccount })
	after := h.readSteadyRows(t)
	for item, version := range before {
		if wasRemoved && strings.Contains(item, soleAccount+"/") {
			continue
		}
		if after[item] != version {
			t.Errorf("the unchanged %s was deleted or written again:\nbefore: %s\nafter:  %s", item, version, after[item])
		}
	}
}
