package kubectl

import (
	"slices"
	"strings"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// parseTarget parses "KIND1,KIND2", "KIND NAME" or "KIND/NAME".
func parseTarget(verb string, positional []string) (kinds []string, name string, err error) {
	switch {
	case len(positional) == 0 && slices.Contains([]string{"get", DescribeVerb}, verb):
		return nil, "", usageErrorf("You must specify the type of resource to %s.", verb)
	case len(positional) == 0:
		return nil, "", usageErrorf("You must provide one or more resources by argument or filename.")
	case len(positional) > 2:
		return nil, "", usageErrorf("%s: only one name at a time is supported, got %s", verb, strings.Join(positional[1:], " "))
	}
	for _, a := range positional {
		if a == "" || strings.ContainsAny(a, " \t\r\n\x00") {
			return nil, "", usageErrorf("%s: %q is not a valid kind or name", verb, a)
		}
	}
	if strings.Contains(positional[0], "/") {
		kind, name, _ := strings.Cut(positional[0], "/")
		if strings.Contains(name, "/") {
			return nil, "", usageErrorf("arguments in resource/name form may not have more than one slash")
		}
		if len(positional) > 1 || kind == "" || name == "" || strings.Contains(kind, ",") {
			return nil, "", usageErrorf("arguments in resource/name form must have a single resource and name, got %s",
				strings.Join(positional, " "))
		}
		return []string{kind}, name, nil
	}
	for _, kind := range strings.Split(positional[0], ",") {
		if kind == "" {
			return nil, "", usageErrorf("%s: empty kind in %q", verb, positional[0])
		}
		if !slices.Contains(kinds, kind) {
			kinds = append(kinds, kind)
		}
	}
	if len(positional) == 2 {
		if strings.Contains(positional[1], "/") {
			return nil, "", usageErrorf(
				"there is no need to specify a resource type as a separate argument when passing arguments in resource/name form, got %s", strings.Join(positional, " "))
		}
		name = positional[1]
	}
	return kinds, name, nil
}

// hasMultipleResources reports whether the arguments name more than one resource, as in "KIND A B" or "KIND/A KIND/B".
func hasMultipleResources(positional []string) bool {
	return len(positional) > 2 || len(positional) == 2 && strings.Contains(positional[0], "/") &&
		strings.Contains(positional[1], "/")
}

// maxResourceNamesBytes limits the estimated size of a get with several names, once each name is expanded to KIND/NAME.
const maxResourceNamesBytes = 64 << 10

// parseGetMultiple parses "get KIND A B" and "get KIND/A KIND/B".
func (f *flags) parseGetMultiple(positional []string) (*linkv1.Operation, error) {
	if f.allNamespaces {
		return nil, usageErrorf("a resource cannot be retrieved by name across all namespaces")
	}
	if f.labelSelector != "" || f.fieldSelector != "" {
		return nil, usageErrorf("name cannot be provided when a selector is specified")
	}
	pairs := positional
	if len(positional)*len(positional[0]) > maxResourceNamesBytes {
		return nil, usageErrorf("%s: too many resources in one command (%d)", f.flagSet.Name(), len(positional))
	}
	if !strings.Contains(positional[0], "/") {
		pairs = make([]string, 0, len(positional)-1)
		for _, name := range positional[1:] {
			if strings.Contains(name, "/") {
				return nil, usageErrorf("there is no need to specify a resource type as a separate argument when passing arguments in resource/name form, got %s", strings.Join(positional, " "))
			}
			pairs = append(pairs, positional[0]+"/"+name)
		}
	}
	for _, p := range pairs {
		if _, _, err := parseSingleTarget(f.flagSet.Name(), []string{p}); err != nil {
			return nil, err
		}
		if !strings.Contains(p, "/") {
			return nil, usageErrorf("when using resource/name form, all arguments must be in that form, got %s",
				strings.Join(positional, " "))
		}
	}
	return &linkv1.Operation{Operation: &linkv1.Operation_List{List: &linkv1.List{Objects: pairs,
		Namespace: f.namespace}}}, nil
}
