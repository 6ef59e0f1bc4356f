package inventory

import (
	"maps"
	"slices"
	"strings"
)

// Matches is a list of resources, which is truncated if Total exceeds its length.
type Matches struct {
	Items []Item
	Total int
}

// position identifies a resource of an account.
type position struct {
	account *AssessedAccount
	record  int32
}

func (p position) item() Item { return p.account.item(p.record) }

// ranking counts resources and keeps the least healthy ones, in the order in which they were added.
type ranking struct {
	limit, total int
	byHealth     [Healthy + 1][]position
}

func newRanking(limit int) *ranking { return &ranking{limit: limit} }

func (r *ranking) add(a *AssessedAccount, i int32) {
	r.total++
	if h := a.health(i); len(r.byHealth[h]) < r.limit {
		r.byHealth[h] = append(r.byHealth[h], position{a, i})
	}
}

func (r *ranking) matches() Matches {
	m, all := Matches{Total: r.total}, slices.Concat(r.byHealth[:]...)
	for _, p := range all[:min(len(all), r.limit)] {
		m.Items = append(m.Items, p.item())
	}
	return m
}

// Usage counts the users of a namespace or an image.
type Usage struct {
	Name                      string
	Accounts, Workloads, Pods int
	lastAccount               *table
}

// Usages is a list of namespaces or images, which is truncated if Total exceeds its length.
type Usages struct {
	Items []Usage
	Total int
}

type usageCounter map[string]*Usage

func (c usageCounter) add(name string, t *table, r *record) {
	u := c[name]
	if u == nil {
		u = &Usage{Name: name}
		c[name] = u
	}
	if u.lastAccount != t {
		u.lastAccount = t
		u.Accounts++
	}
	switch r.kind() {
	case kindNamespace:
	case kindPod:
		u.Pods++
	default:
		u.Workloads++
	}
}

func (c usageCounter) usages(limit int) Usages {
	u := Usages{Total: len(c)}
	for _, name := range slices.Sorted(maps.Keys(c))[:min(len(c), limit)] {
		u.Items = append(u.Items, *c[name])
	}
	return u
}

// SearchResult holds the matches of each type.
type SearchResult struct {
	Workloads, Pods    Matches
	Namespaces, Images Usages
}

// Search finds the resources whose name, namespace or image contains query, ignoring case. It returns at most limit
// results of each type.
//
// A ReplicaSet or Job is omitted if its owner matches too. A ReplicaSet that was scaled down matches only by name,
// because its images do not run.
func (s Assessor) Search(accounts []Account, query string, limit int) SearchResult {
	query = strings.ToLower(query) // Kubernetes allows only lowercase names for the indexed kinds.
	workloads, pods, namespaces, images := newRanking(limit), newRanking(limit), usageCounter{}, usageCounter{}
	imagesByID := map[textID][]string{}
	for _, account := range accounts {
		t := account.table
		clear(imagesByID)
		match := func(r *record) (byName, byNamespace bool, byImages []string) {
			if byName = strings.Contains(t.text(r.name), query); r.has(flagScaledDown) {
				return byName, false, nil
			}
			byImages, isKnown := imagesByID[r.containers]
			if !isKnown {
				byImages = findImages(t.text(r.containers), query)
				imagesByID[r.containers] = byImages
			}
			return byName, strings.Contains(t.text(r.namespace), query), byImages
		}
		var assessed *AssessedAccount
		for i := range t.records {
			r := &t.records[i]
			byName, byNamespace, byImages := match(r)
			if !byName && !byNamespace && len(byImages) == 0 {
				continue
			}
			if r.owner != none && r.kind() != kindPod {
				if name, namespace, images := match(&t.records[r.owner]); name || namespace || len(images) > 0 {
					continue
				}
			}
			if byNamespace {
				namespaces.add(t.text(r.namespace), t, r)
			}
			for _, image := range byImages {
				images.add(image, t, r)
			}
			if assessed == nil {
				assessed = s.Assess(account)
			}
			switch r.kind() {
			case kindNamespace:
			case kindPod:
				pods.add(assessed, int32(i))
			default:
				workloads.add(assessed, int32(i))
			}
		}
	}
	return SearchResult{workloads.matches(), pods.matches(), namespaces.usages(limit), images.usages(limit)}
}

// findImages returns the images of containers that contain query, which must be lowercase.
func findImages(containers, query string) []string {
	if !strings.Contains(strings.ToLower(containers), query) {
		return nil
	}
	return slices.DeleteFunc(imagesOf(containers), func(image string) bool {
		return !strings.Contains(strings.ToLower(image), query)
	})
}
