package diff

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/truncate"
)

const (
	// maxCollectedResources limits the resources that a Collector keeps, and maxCollectedBytes limits the text of
	// their changes.
	maxCollectedResources, maxCollectedBytes = 2000, 8 << 20
	maxNoteLength                            = 500
	// maxDistinctValues is the number of different values of one field that a report shows separately. If there are
	// more, it shows only the values that at least one in commonValueDivisor clusters has.
	maxDistinctValues, commonValueDivisor = 3, 5
)

// reportLimits bounds a Report. variants applies to each resource. changes and accounts apply to each variant.
type reportLimits struct{ variants, changes, accounts, bytes int }

// limits returns the limits for an audience. A public report is small, because each write to the journal includes it.
func (a Audience) limits() reportLimits {
	if a == Public {
		return reportLimits{variants: 6, changes: 12, accounts: 10, bytes: 24 << 10}
	}
	return reportLimits{variants: 20, changes: 200, accounts: 1000, bytes: 2 << 20}
}

// Collector folds the results of many clusters. The zero value collects for the Public audience. It is not safe for
// concurrent use.
type Collector struct {
	Audience Audience

	accounts       map[string]bool
	resources      map[kube.Ref]variantSet
	notCompared    variantSet
	collectedBytes int
	// droppedResults counts the results for resources beyond maxCollectedResources.
	droppedResults         int
	hasChanges, incomplete bool
}

// variantSet maps the signature of each result to the accounts that have it.
type variantSet map[string]*Variant

// add adds an account to the variant for a result, and returns the size of the result if it is new.
func (s variantSet) add(r Result, account string) (addedBytes int) {
	signature := r.signature()
	if s[signature] == nil {
		s[signature], addedBytes = &Variant{Result: r}, len(signature)
	}
	s[signature].Accounts = append(s[signature].Accounts, account)
	return addedBytes
}

func (r Result) signature() string {
	parts := []string{string(r.Action), string(r.ReasonCode), r.Note, strconv.Itoa(r.OmittedChanges)}
	for _, c := range r.Changes {
		parts = append(parts, c.Path, string(c.Type), c.Before, c.After, c.Manager)
	}
	return strings.Join(parts, "\n")
}

// Add records the result for one resource in one account.
func (c *Collector) Add(account string, ref kube.Ref, r Result) {
	c.addAccount(account)
	c.incomplete = c.incomplete || r.Action == Unknown
	c.hasChanges = c.hasChanges || r.Action != Unknown && r.Action != Unchanged
	ref.Kind = kube.NormalizeKind(ref.Kind)
	if c.resources[ref] == nil {
		if len(c.resources) >= maxCollectedResources {
			c.droppedResults++
			return
		}
		c.resources[ref] = variantSet{}
	}
	kept := min(len(r.Changes), c.Audience.limits().changes)
	if c.collectedBytes > maxCollectedBytes {
		kept = 0
	}
	r.Changes, r.OmittedChanges = selectChanges(r.Changes, kept), len(r.Changes)-kept
	r.Note = Sanitize(truncate.Message(r.Note, maxNoteLength))
	c.collectedBytes += c.resources[ref].add(r, account)
}

// selectChanges returns a copy of n changes. It omits labels and annotations first, and then hidden values.
func selectChanges(changes []Change, n int) []Change {
	rank := func(c Change) int {
		switch {
		case strings.Contains(c.Path, "metadata."):
			return 2
		case c.Hidden:
			return 1
		}
		return 0
	}
	if n < len(changes) {
		changes = slices.SortedStableFunc(slices.Values(changes), func(a, b Change) int { return rank(a) - rank(b) })
	}
	return slices.Clone(changes[:n])
}

// AddNotCompared records an account that has no results.
func (c *Collector) AddNotCompared(account string, code reasoncode.Code, reason string) {
	c.addAccount(account)
	c.incomplete = true
	note := Sanitize(truncate.Message(reason, maxNoteLength))
	c.notCompared.add(Result{Action: Unknown, ReasonCode: code, Note: note}, account)
}

// HasAccount reports whether anything was recorded for an account.
func (c *Collector) HasAccount(account string) bool { return c.accounts[account] }

func (c *Collector) addAccount(account string) {
	if c.accounts == nil {
		c.accounts, c.resources, c.notCompared = map[string]bool{}, map[kube.Ref]variantSet{}, variantSet{}
	}
	c.accounts[account] = true
}

// Report folds the results. The report does not depend on the order in which the results were added.
func (c *Collector) Report() *Report {
	limits := c.Audience.limits()
	report := &Report{
		AccountCount: len(c.accounts), HasChanges: c.hasChanges, Incomplete: c.incomplete,
		NotCompared: limitVariants(c.notCompared.sorted(), limits), OmittedResources: c.droppedResults,
	}
	var resources []Resource
	for ref, set := range c.resources {
		variants := mergeRareValues(set.sorted())
		markAdditionalChanges(variants)
		resources = append(resources, Resource{Ref: sanitizeRef(ref), Variants: limitVariants(variants, limits)})
	}
	slices.SortFunc(resources, func(a, b Resource) int {
		return cmp.Or(a.rank()-b.rank(), strings.Compare(a.Ref.Key(), b.Ref.Key()))
	})
	remaining := limits.bytes
	for i, r := range resources {
		if remaining -= r.size(); remaining < 0 && i > 0 {
			report.OmittedResources += len(resources) - i
			break
		}
		report.Resources = append(report.Resources, r)
	}
	return report
}

func sanitizeRef(ref kube.Ref) kube.Ref {
	const maxNameLength = 253
	for _, text := range []*string{&ref.Kind, &ref.Namespace, &ref.Name} {
		*text = Sanitize(truncate.Text(*text, maxNameLength))
	}
	return ref
}

// rank orders the resources of a report: workloads that differ, other resources that differ, and then the rest.
func (r Resource) rank() int {
	switch {
	case r.IsUnchanged():
		return 2
	case r.Ref.IsWorkload():
		return 0
	}
	return 1
}

// size estimates the size of the resource's JSON.
func (r Resource) size() int {
	const overhead = 80
	n := overhead + len(r.Ref.Key())
	for _, v := range r.Variants {
		n += overhead*(1+len(v.Changes)) + len(v.signature()) + len(strings.Join(v.Accounts, `","`))
	}
	return n
}

// sorted returns the variants, starting with the one that has the most accounts.
func (s variantSet) sorted() []Variant {
	variants := make([]Variant, 0, len(s))
	for v := range maps.Values(s) {
		variants = append(variants,
			Variant{Result: v.Result, AccountCount: len(v.Accounts),
				Accounts: slices.Sorted(slices.Values(v.Accounts))})
	}
	sortVariants(variants)
	return variants
}

func sortVariants(variants []Variant) {
	slices.SortFunc(variants, func(a, b Variant) int {
		return cmp.Or(b.AccountCount-a.AccountCount, len(a.Changes)-len(b.Changes),
			strings.Compare(a.Accounts[0], b.Accounts[0]))
	})
}

// mergeRareValues merges the variants that differ only in values that few clusters share, such as host names. The
// merged variant shows the values of one cluster as an example.
func mergeRareValues(variants []Variant) []Variant {
	countsByPath, totalByPath := map[string]map[Change]int{}, map[string]int{}
	for _, v := range variants {
		for _, c := range v.Changes {
			if countsByPath[c.Path] == nil {
				countsByPath[c.Path] = map[Change]int{}
			}
			countsByPath[c.Path][c] += v.AccountCount
			totalByPath[c.Path] += v.AccountCount
		}
	}
	var merged []Variant
	indexByShape := map[string]int{}
	for _, v := range variants {
		shape := v.Result
		shape.Changes = slices.Clone(v.Changes)
		for i, c := range v.Changes {
			counts := countsByPath[c.Path]
			isCommon := counts[c] > 1 && counts[c]*commonValueDivisor >= totalByPath[c.Path]
			if len(counts) > maxDistinctValues && !isCommon && !c.Hidden {
				shape.Changes[i].Before, shape.Changes[i].After = "", "(varies)"
			}
		}
		i, found := indexByShape[shape.signature()]
		if !found {
			indexByShape[shape.signature()] = len(merged)
			v.Changes = slices.Clone(v.Changes)
			merged = append(merged, v)
			continue
		}
		first := &merged[i]
		for j, c := range v.Changes {
			if example := &first.Changes[j]; example.Before != c.Before || example.After != c.After {
				example.ExampleAccount = first.Accounts[0]
			}
		}
		first.Accounts, first.AccountCount = append(first.Accounts, v.Accounts...), first.AccountCount+v.AccountCount
	}
	for _, v := range merged {
		slices.Sort(v.Accounts)
	}
	sortVariants(merged)
	return merged
}

// markAdditionalChanges reduces each variant that has all changes of the first variant to its additional changes.
func markAdditionalChanges(variants []Variant) {
	first := variants[0]
	if first.Action != Updated || len(first.Changes) == 0 || first.OmittedChanges > 0 {
		return
	}
	isInFirst := func(c Change) bool {
		return slices.ContainsFunc(first.Changes, func(other Change) bool {
			varies := other.ExampleAccount != "" && other.Path == c.Path && other.Type == c.Type &&
				other.Manager == c.Manager
			return other == c || varies
		})
	}
	for i := 1; i < len(variants); i++ {
		v := &variants[i]
		additional := slices.DeleteFunc(slices.Clone(v.Changes), isInFirst)
		if v.Action == Updated && v.Note == first.Note && len(additional) > 0 &&
			len(v.Changes)-len(additional) == len(first.Changes) {
			v.Also, v.Changes = true, additional
		}
	}
}

// limitVariants merges the smallest variants into one, and truncates the lists of accounts.
func limitVariants(variants []Variant, limits reportLimits) []Variant {
	if len(variants) > limits.variants {
		other := Variant{Result: Result{Action: Other}}
		for _, v := range variants[limits.variants-1:] {
			other.Accounts = append(other.Accounts, v.Accounts...)
			other.AccountCount += v.AccountCount
		}
		slices.Sort(other.Accounts)
		variants = append(variants[:limits.variants-1], other)
	}
	for i, v := range variants {
		variants[i].Accounts = slices.Clone(v.Accounts[:min(len(v.Accounts), limits.accounts)])
	}
	return slices.Clone(variants)
}
