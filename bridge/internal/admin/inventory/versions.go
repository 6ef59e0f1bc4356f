package inventory

import (
	"cmp"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/internal/english"
)

// Version is a combination of images that an application has in some accounts.
type Version struct {
	// Label shows the versions that distinguish this combination from the others.
	Label    string
	Accounts int

	// current holds the images in the workloads' specs, and previous those that a rollout is still replacing. Both are
	// sorted.
	current, previous []image
}

// VersionGroup is the set of accounts with the same Version and Health.
type VersionGroup struct {
	Version *Version
	Health  Health
	// Images and PreviousImages are the references in the group's first account.
	Images, PreviousImages []string

	worst []position
}

// Workloads returns the least healthy workload in each of the group's first limit accounts.
func (g *VersionGroup) Workloads(limit int) Matches {
	m := Matches{Total: len(g.worst)}
	for _, p := range g.worst[:min(len(g.worst), limit)] {
		m.Items = append(m.Items, p.item())
	}
	return m
}

// Versions groups the accounts of an application by version and health. The versions are sorted with the most common
// first. The groups are sorted with the worst health first, and then with the rarest version first.
func (s Assessor) Versions(accounts []Account, application string) (versions []*Version, groups []*VersionGroup) {
	type groupKey struct {
		version *Version
		health  Health
	}
	versionsByImages, versionsByReferences := map[string]*Version{}, map[string]*Version{}
	groupsByKey := map[groupKey]*VersionGroup{}
	for _, account := range accounts {
		workloads := account.table.workloadsOf(application)
		if len(workloads) == 0 {
			continue
		}
		assessed := s.Assess(account)
		worst := slices.MinFunc(workloads, func(a, b int32) int {
			return cmp.Compare(assessed.health(a), assessed.health(b))
		})
		current, previous := account.table.images(workloads)
		references := strings.Join(current, " ") + "\n" + strings.Join(previous, " ")
		v := versionsByReferences[references]
		if v == nil {
			v = &Version{current: parseImages(current), previous: parseImages(previous)}
			key := fmt.Sprint(v.current, v.previous)
			if v = cmp.Or(versionsByImages[key], v); v.Accounts == 0 {
				versions = append(versions, v)
			}
			versionsByImages[key], versionsByReferences[references] = v, v
		}
		v.Accounts++
		key := groupKey{v, assessed.health(worst)}
		g := groupsByKey[key]
		if g == nil {
			g = &VersionGroup{Version: v, Health: key.health, Images: current, PreviousImages: previous}
			groupsByKey[key], groups = g, append(groups, g)
		}
		g.worst = append(g.worst, position{assessed, worst})
	}
	labelVersions(versions)
	slices.SortStableFunc(versions, func(a, b *Version) int { return b.Accounts - a.Accounts })
	slices.SortStableFunc(groups, func(a, b *VersionGroup) int {
		return cmp.Or(cmp.Compare(a.Health, b.Health), a.Version.Accounts-b.Version.Accounts)
	})
	return versions, groups
}

func (t *table) workloadsOf(application string) (workloads []int32) {
	for _, i := range t.workloads {
		if strings.EqualFold(t.text(t.records[i].application), application) {
			workloads = append(workloads, i)
		}
	}
	return workloads
}

// images returns the images in the specs of workloads, and those that a rollout is still replacing. It considers only
// the workloads with the highest imagePriority.
func (t *table) images(workloads []int32) (current, previous []string) {
	priority := 0
	for _, i := range workloads {
		priority = max(priority, t.records[i].imagePriority())
	}
	for _, i := range workloads {
		r := &t.records[i]
		if r.imagePriority() < priority {
			continue
		}
		current = append(current, imagesOf(t.text(r.containers))...)
		// Until the controller has seen a new spec, its status does not say that it is updating.
		if r.has(flagUpdating) || r.kind() != kindJob && r.kind() != kindPod && t.text(r.reason) != "" {
			previous = append(previous, t.replacedImages(i)...)
		}
	}
	slices.Sort(current)
	slices.Sort(previous)
	return slices.Compact(current), slices.Compact(previous)
}

// imagePriority returns how well a workload's images describe the version of its application. A Job records a past run,
// and a pod can be temporary or have injected containers.
func (r *record) imagePriority() int {
	switch r.kind() {
	case kindJob:
		return 0
	case kindPod:
		return 1
	default:
		return 2
	}
}

// replacedImages returns the images of a workload's direct dependents that differ from the workload's spec. It
// compares only the containers in that spec, because admission webhooks add containers to pods. These webhooks can
// also change the registry.
func (t *table) replacedImages(workload int32) (images []string) {
	wanted := map[string]image{}
	for container := range strings.FieldsSeq(t.text(t.records[workload].containers)) {
		name, reference, _ := strings.Cut(container, "=")
		wanted[name] = parseImage(reference)
	}
	seen := map[textID]bool{}
	for i := range t.records {
		r := &t.records[i]
		if r.owner != workload || r.has(flagScaledDown) || r.kind() == kindJob || seen[r.containers] {
			continue
		}
		seen[r.containers] = true
		for container := range strings.FieldsSeq(t.text(r.containers)) {
			name, reference, _ := strings.Cut(container, "=")
			if want, found := wanted[name]; found && want != parseImage(reference) {
				images = append(images, reference)
			}
		}
	}
	return images
}

func parseImages(references []string) []image {
	images := make([]image, len(references))
	for i, reference := range references {
		images[i] = parseImage(reference)
	}
	slices.SortFunc(images, compareImages)
	return slices.Compact(images)
}

// describeRepositories returns the version of each repository, such as "2.4.1" or "1.9.0 → 2.4.1".
func (v *Version) describeRepositories() map[string]string {
	join := func(images []image) map[string]string {
		joined := map[string]string{}
		for _, i := range images {
			joined[i.repository] = strings.TrimPrefix(joined[i.repository]+" + "+i.version(), " + ")
		}
		return joined
	}
	described := join(v.current)
	for repository, previous := range join(v.previous) {
		described[repository] = previous + " → " + cmp.Or(described[repository], "none")
	}
	return described
}

// labelVersions sets the Label of each version. A label shows only the repositories that differ between versions, or
// all repositories if there is one version. It names the repositories if the application has several.
func labelVersions(versions []*Version) {
	described := make([]map[string]string, len(versions))
	counts, differs := map[string]int{}, map[string]bool{}
	for i, v := range versions {
		described[i] = v.describeRepositories()
		for repository, version := range described[i] {
			counts[repository]++
			differs[repository] = differs[repository] || version != described[0][repository]
		}
	}
	baseNames := map[string]int{}
	for repository := range counts {
		baseNames[path.Base(repository)]++
	}
	for i, v := range versions {
		var parts, all []string
		for _, repository := range slices.Sorted(maps.Keys(described[i])) {
			part := described[i][repository]
			if name := path.Base(repository); baseNames[name] > 1 {
				part = repository + " " + part
			} else if len(counts) > 1 {
				part = name + " " + part
			}
			if all = append(all, part); differs[repository] || counts[repository] < len(versions) {
				parts = append(parts, part)
			}
		}
		if len(parts) == 0 {
			parts = all
		}
		v.Label = cmp.Or(strings.Join(parts, ", "), "no image")
	}
}

// maxSummaryVersions is the number of versions that a summary names.
const maxSummaryVersions = 4

// Summarize returns a line such as "2.4.1 in 197 clusters, 1.9.0 in 3".
func Summarize(versions []*Version) string {
	separator := ", "
	var parts []string
	for i, v := range versions[:min(len(versions), maxSummaryVersions)] {
		if strings.Contains(v.Label, ",") {
			separator = "; "
		}
		part := fmt.Sprintf("%s in %d", v.Label, v.Accounts)
		if i == 0 {
			part = v.Label + " in " + english.Pluralize(v.Accounts, "cluster")
		}
		parts = append(parts, part)
	}
	if others := len(versions) - maxSummaryVersions; others > 0 {
		accounts := 0
		for _, v := range versions[maxSummaryVersions:] {
			accounts += v.Accounts
		}
		parts = append(parts, fmt.Sprintf("%s in %d", english.Pluralize(others, "other version"), accounts))
	}
	return strings.Join(parts, separator)
}
