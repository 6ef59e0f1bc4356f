// Package accessreport builds and compares the reports in which an agent states its permissions in a cluster.
//
// A denied permission is no problem, because many accounts are read-only or limited on purpose. A permission is lost if
// it was allowed before. It stays lost until a report allows it or no longer covers it, or a user acknowledges it.
package accessreport

import (
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// These are the letters of linkv1.AccessScope.Results.
const (
	Allowed     = 'A'
	Denied      = 'D'
	Lost        = 'L'
	NotReviewed = '-'
	// Unverified is stored for a permission that was once allowed, while the agent cannot review it.
	Unverified = 'U'
)

// MaxPermissions and MaxNamespaces limit one report.
const MaxPermissions, MaxNamespaces = 300, 1000

// AllNamespaces is the namespace of cluster-wide results.
const AllNamespaces = ""

// Results holds the result letters by namespace.
type Results map[string]string

// Scopes groups the namespaces that have equal results, in a stable order.
func (r Results) Scopes() (scopes []*linkv1.AccessScope) {
	byLetters := map[string]*linkv1.AccessScope{}
	for _, namespace := range slices.Sorted(maps.Keys(r)) {
		scope := byLetters[r[namespace]]
		if scope == nil {
			scope = &linkv1.AccessScope{Results: r[namespace]}
			byLetters[r[namespace]] = scope
			scopes = append(scopes, scope)
		}
		scope.Namespaces = append(scope.Namespaces, namespace)
	}
	return scopes
}

// ParseResults returns the results that are within the limits, and have one letter for each permission.
func ParseResults(report *linkv1.AccessReport) Results {
	results := Results{}
	for _, scope := range report.GetScopes() {
		if count := len(scope.GetResults()); count != len(report.GetPermissions()) || count > MaxPermissions {
			continue
		}
		for _, namespace := range scope.GetNamespaces() {
			if len(results) < MaxNamespaces {
				results[namespace] = scope.GetResults()
			}
		}
	}
	return results
}

// Merge returns the report to store. Whatever the agent could not check keeps its stored result. Either argument can
// be nil, and neither is modified.
func Merge(stored, reported *linkv1.AccessReport) *linkv1.AccessReport {
	if reported == nil && stored == nil {
		return nil
	}
	if reported == nil {
		return withBaseline(&linkv1.AccessReport{}, stored)
	}
	if reported.GetPending() {
		return stored
	}

	merged := proto.CloneOf(reported)
	if reported.GetFailure() != "" {
		merged.MissingNamespaces = stored.GetMissingNamespaces()
		merged.TerminatingNamespaces = stored.GetTerminatingNamespaces()
		merged.NamespacesChecked = stored.GetNamespacesChecked()
	}
	if len(reported.GetPermissions()) == 0 {
		merged.Permissions = stored.GetPermissions()
		merged.Scopes = stored.GetScopes()
		return merged
	}
	if len(reported.GetScopes()) == 0 { // The cluster offers no reviews.
		return withBaseline(merged, stored)
	}
	merged.Scopes = markLosses(stored, reported).Scopes()
	return merged
}

// withBaseline adds what was once allowed to the report of an agent without reviews. Such an agent could never clear a
// loss, so the losses are suspended until the next review.
func withBaseline(report, stored *linkv1.AccessReport) *linkv1.AccessReport {
	replacer := strings.NewReplacer(string(Allowed), string(Unverified), string(Lost), string(Unverified))
	results := ParseResults(stored)
	for namespace, letters := range results {
		results[namespace] = replacer.Replace(letters)
	}
	report.Permissions = stored.GetPermissions()
	report.Scopes = results.Scopes()
	return report
}

// IsReviewed reports whether a stored report would show a lost permission.
func IsReviewed(report *linkv1.AccessReport) bool {
	return len(report.GetScopes()) > 0 && !slices.ContainsFunc(report.GetScopes(), func(s *linkv1.AccessScope) bool {
		return strings.ContainsRune(s.GetResults(), Unverified)
	})
}

func markLosses(stored, reported *linkv1.AccessReport) Results {
	storedResults := ParseResults(stored)
	storedIndexes := map[string]int{}
	for i, permission := range stored.GetPermissions() {
		storedIndexes[permission] = i
	}
	wasAllowed := func(namespace, permission string) bool {
		i, wasCovered := storedIndexes[permission]
		letters := storedResults[namespace]
		if !wasCovered || letters == "" {
			return false
		}
		return letters[i] == Allowed || letters[i] == Lost || letters[i] == Unverified
	}

	results := ParseResults(reported)
	for namespace, text := range results {
		letters := []byte(withoutLosses(text))
		for i, permission := range reported.GetPermissions() {
			if letters[i] == Denied && wasAllowed(namespace, permission) {
				letters[i] = Lost
			}
		}
		results[namespace] = string(letters)
	}
	return results
}

// Acknowledge turns the lost permissions of a report into denied permissions. The report can be nil.
func Acknowledge(report *linkv1.AccessReport) {
	if !HasLosses(report) {
		return
	}
	results := ParseResults(report)
	for namespace, letters := range results {
		results[namespace] = withoutLosses(letters)
	}
	report.Scopes = results.Scopes()
}

func withoutLosses(letters string) string {
	return strings.ReplaceAll(letters, string(Lost), string(Denied))
}

// HasLosses reports whether any permission is lost. It allocates nothing.
func HasLosses(report *linkv1.AccessReport) bool {
	return slices.ContainsFunc(report.GetScopes(), func(scope *linkv1.AccessScope) bool {
		return strings.ContainsRune(scope.GetResults(), Lost)
	})
}

// Losses returns the lost permissions in the order of the report, and their sorted namespaces.
func Losses(report *linkv1.AccessReport, ignoredNamespaces []string) (permissions, namespaces []string) {
	results := ParseResults(report)
	for _, namespace := range ignoredNamespaces {
		delete(results, namespace)
	}
	maps.DeleteFunc(results, func(_, letters string) bool { return !strings.ContainsRune(letters, Lost) })

	namespaces = slices.Sorted(maps.Keys(results))
	for i, permission := range report.GetPermissions() {
		if slices.ContainsFunc(namespaces, func(namespace string) bool { return results[namespace][i] == Lost }) {
			permissions = append(permissions, permission)
		}
	}
	return permissions, namespaces
}
