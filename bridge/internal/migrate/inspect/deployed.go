package inspect

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts/inherit"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// missingNamespacePattern captures the name of a namespace that does not exist.
var missingNamespacePattern = regexp.MustCompile(`^Error from server \(NotFound\): namespaces "([^"]+)" not found`)

// Contents is what an account's cluster contains.
type Contents struct {
	// Deployed lists the resources that Spinnaker has deployed, sorted.
	Deployed []*linkv1.DeployedResource
	// Kinds lists the kinds that can be deployed.
	Kinds []Kind
	// MissingNamespaces lists the account's namespaces, including its default one, that are known not to exist.
	MissingNamespaces []string
}

// Kind is a kind that a cluster serves.
type Kind struct {
	Name, Group, Resource string
	IsNamespaced          bool
}

// Contents reads the cluster of a built-in account. It finds deployed resources in the account's namespaces and in its
// default namespace, which Clouddriver does not validate. It ignores kinds and omitKinds, which limit only caching, and
// skips the kinds that the account may not list. It runs at most five commands, unless the account has several
// namespaces and may not list across them.
func (i *Inspector) Contents(ctx context.Context, settings *linkv1.Account) (Contents, error) {
	s := search{inspector: i, settings: settings, found: map[string]*linkv1.DeployedResource{}}
	if err := s.run(ctx); err != nil {
		return Contents{}, fmt.Errorf("cannot list the resources of built-in account %q: %w", settings.GetName(), err)
	}
	s.contents.Deployed = slices.SortedFunc(maps.Values(s.found), func(a, b *linkv1.DeployedResource) int {
		return cmp.Compare(resourcePath(a), resourcePath(b))
	})
	return s.contents, nil
}

func resourcePath(r *linkv1.DeployedResource) string {
	return strings.Join([]string{r.GetNamespace(), r.GetGroup(), r.GetResource(), r.GetName()}, "/")
}

// search is the state of one call of Contents.
type search struct {
	inspector *Inspector
	settings  *linkv1.Account
	// hasLabels is true if Clouddriver labels what it deploys. kubectl then need not load the other resources.
	hasLabels bool
	// found is keyed by UID, because several API groups can serve one resource.
	found    map[string]*linkv1.DeployedResource
	contents Contents
}

func (s *search) run(ctx context.Context) error {
	kinds, err := s.discover(ctx)
	if err != nil {
		return err
	}
	for _, r := range kinds {
		kind := Kind{Name: r.kind, Group: r.Group, Resource: r.Resource, IsNamespaced: r.isNamespaced}
		s.contents.Kinds = append(s.contents.Kinds, kind)
	}
	if err := s.findMissingNamespaces(ctx); err != nil {
		return err
	}

	if len(s.settings.GetNamespaces()) == 1 {
		return s.listEach(ctx, kinds, s.declaredNamespaces())
	}
	forbidden, err := s.list(ctx, kinds, "--all-namespaces")
	if err != nil || len(forbidden) == 0 {
		return err
	}
	return s.listByNamespace(ctx, forbidden)
}

// declaredNamespaces returns the listed namespaces and the default namespace, or nil if the account lists none.
func (s *search) declaredNamespaces() []string {
	namespaces := slices.Clone(s.settings.GetNamespaces())
	if len(namespaces) > 0 && s.settings.GetDefaultNamespace() != "" {
		namespaces = append(namespaces, s.settings.GetDefaultNamespace())
	}
	slices.Sort(namespaces)
	return slices.Compact(namespaces)
}

func (s *search) findMissingNamespaces(ctx context.Context) error {
	namespaces := s.declaredNamespaces()
	if len(namespaces) == 0 {
		return nil
	}
	arguments := []string{"get", "--output=name"}
	for _, namespace := range namespaces {
		arguments = append(arguments, "namespace/"+namespace)
	}
	out, err := s.inspector.run(ctx, s.settings.GetName(), command{timeout: batchTimeout, arguments: arguments})
	if err != nil {
		return err
	}

	for _, line := range out.errorLines() {
		if match := missingNamespacePattern.FindStringSubmatch(line); match != nil {
			s.contents.MissingNamespaces = append(s.contents.MissingNamespaces, match[1])
		}
	}
	return out.check(func(line string) bool { return isForbidden(line) || missingNamespacePattern.MatchString(line) })
}

func (s *search) discover(ctx context.Context) ([]apiResource, error) {
	out, err := s.inspector.run(ctx, s.settings.GetName(), command{timeout: batchTimeout,
		arguments: []string{"api-resources", "--verbs=list,create", "--no-headers"}})
	if err != nil {
		return nil, err
	}
	strategy := cmp.Or(s.settings.GetNamingStrategy(), inherit.DefaultNamingStrategy)
	s.hasLabels = out.GetAppliesAppLabels() && strategy == inherit.DefaultNamingStrategy

	kinds, err := parseAPIResources(out)
	if slices.ContainsFunc(kinds, apiResource.isAPIService) {
		err = s.inspector.checkAPIServices(ctx, s.settings.GetName())
	}
	return slices.DeleteFunc(kinds, apiResource.isEvent), err
}

// list records the deployed resources of some kinds. It returns the namespaced kinds that the account may not list.
func (s *search) list(ctx context.Context, kinds []apiResource, flags ...string) ([]apiResource, error) {
	if len(kinds) == 0 {
		return nil, nil
	}
	var names []string
	for _, kind := range kinds {
		names = append(names, kind.argument())
	}
	arguments := append([]string{"get", strings.Join(names, ","), "--output=go-template=" + listingTemplate}, flags...)
	if s.hasLabels {
		arguments = append(arguments, "--selector=app.kubernetes.io/managed-by")
	}

	out, err := s.inspector.run(ctx, s.settings.GetName(), command{timeout: batchTimeout, arguments: arguments})
	if err != nil {
		return nil, err
	}
	if err := out.check(isForbidden); err != nil {
		return nil, err
	}
	return forbiddenNamespacedKinds(out, kinds), s.record(out, kinds)
}

func forbiddenNamespacedKinds(out output, kinds []apiResource) []apiResource {
	forbidden := map[string]bool{}
	for _, line := range out.errorLines() {
		if match := forbiddenPattern.FindStringSubmatch(line); match != nil {
			forbidden[match[1]] = true
		}
	}
	return slices.DeleteFunc(slices.Clone(kinds), func(r apiResource) bool {
		return !r.isNamespaced || !forbidden[r.GroupResource().String()]
	})
}

func (s *search) record(out output, kinds []apiResource) error {
	listed, err := parseListing(out.text())
	if err != nil {
		return err
	}
	for _, r := range listed {
		if !r.isDeployed() || s.excludesNamespace(r.namespace) {
			continue
		}
		n := slices.IndexFunc(kinds, func(kind apiResource) bool {
			return kind.kind == r.kind && kind.GroupVersion().String() == r.apiVersion
		})
		if n < 0 {
			return errUnexpectedOutput
		}
		resource := &linkv1.DeployedResource{Group: kinds[n].Group, Version: kinds[n].Version,
			Resource: kinds[n].Resource, Kind: r.kind, Namespace: r.namespace, Name: r.name, Uid: r.uid}
		s.found[cmp.Or(r.uid, resourcePath(resource))] = resource
	}
	return nil
}

func (s *search) excludesNamespace(namespace string) bool {
	if namespace == "" || namespace == s.settings.GetDefaultNamespace() {
		return false
	}
	if len(s.settings.GetNamespaces()) > 0 {
		return !slices.Contains(s.settings.GetNamespaces(), namespace)
	}
	return slices.Contains(s.settings.GetOmitNamespaces(), namespace)
}

// listByNamespace lists the kinds that the account may not list across namespaces.
func (s *search) listByNamespace(ctx context.Context, kinds []apiResource) error {
	namespaces, err := s.listNamespaces(ctx)
	if err != nil {
		return err
	}
	if len(namespaces) == 0 {
		_, err := s.list(ctx, kinds) // Only the default namespace is known.
		return err
	}
	if namespaces, err = s.dropDeniedNamespaces(ctx, namespaces, kinds); err != nil {
		return err
	}
	return s.listEach(ctx, kinds, namespaces)
}

func (s *search) listEach(ctx context.Context, kinds []apiResource, namespaces []string) error {
	for _, namespace := range namespaces {
		if _, err := s.list(ctx, kinds, "--namespace="+namespace); err != nil {
			return err
		}
	}
	return nil
}

func (s *search) listNamespaces(ctx context.Context) ([]string, error) {
	if declared := s.declaredNamespaces(); len(declared) > 0 {
		return declared, nil
	}
	out, err := s.inspector.run(ctx, s.settings.GetName(), command{timeout: batchTimeout,
		arguments: []string{"get", "namespaces", "--output=jsonpath={.items[*].metadata.name}"}})
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(strings.Fields(out.text()), s.excludesNamespace), out.check(isForbidden)
}

// dropDeniedNamespaces returns the namespaces in which the account may list any of the kinds. That saves a command for
// each namespace if a kind is forbidden everywhere.
func (s *search) dropDeniedNamespaces(ctx context.Context, namespaces []string, kinds []apiResource) ([]string, error) {
	var access []*linkv1.Access
	for _, namespace := range namespaces {
		for _, r := range kinds {
			list := &linkv1.Access{Verb: "list", Group: r.Group, Resource: r.Resource, Namespace: namespace}
			access = append(access, list)
		}
	}
	denied, err := s.inspector.Denied(ctx, s.settings.GetName(), access)
	if err != nil {
		return nil, err
	}
	deniedKinds := map[string]int{}
	for _, a := range denied {
		deniedKinds[a.GetNamespace()]++
	}
	isDenied := func(namespace string) bool { return deniedKinds[namespace] == len(kinds) }
	return slices.DeleteFunc(slices.Clone(namespaces), isDenied), nil
}
