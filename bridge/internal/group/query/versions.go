package query

import (
	"context"
	"fmt"
	"io"
	"regexp"

	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/bridge/internal/group/member"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file makes Clouddriver choose a version whose name is unused in every member. Clouddriver (ResourceVersioner)
// lists the kind, and adds one to the highest version in the artifact annotations. A rollout never overwrites another
// version, so a name that this list omits would fail the stage and every retry.

const artifactAnnotationPrefix = "artifact.spinnaker.io/"

var versionedNamePattern = regexp.MustCompile(`^(.+)-v\d{3,}$`)

// listVersions runs the list from which a deploy chooses a version.
func (q *Reader) listVersions(ctx context.Context, r *groupspec.Spec, members []string, op *linkv1.Operation,
	output io.Writer) *linkv1.Outcome {
	// From 2026.4 on, the list has the stage's label selector, which older versions need not match.
	op = proto.CloneOf(op)
	op.GetList().LabelSelector = ""

	merge := func(results []member.Result) ([]byte, error) {
		items, err := q.mergeItems(ctx, r, results)
		if err != nil {
			return nil, err
		}
		reserveNextNames(items)
		return kube.EncodeList(items)
	}
	return q.readAndMerge(ctx, q.planningClient(r), r, members, op, true, merge, output)
}

// reserveNextNames annotates each object as a version that is none, but has the name of the next version. It leaves
// other such names alone, so that a name such as "settings-v2024" does not change the numbering.
func reserveNextNames(items []kube.Object) {
	nextVersions := map[string]int{}
	foreign := map[string]kube.Object{}
	for _, item := range items {
		base, version, isVersioned := item.Version()
		if isVersioned && item.Annotation(artifactAnnotationPrefix+"type") != "" {
			nextVersions[base] = max(nextVersions[base], version+1)
			continue
		}
		if match := versionedNamePattern.FindStringSubmatch(item.Ref().Name); match != nil {
			foreign[item.Ref().Name] = item
			nextVersions[match[1]] = max(nextVersions[match[1]], 0)
		}
	}

	for base, version := range nextVersions {
		for ; ; version++ {
			suffix := fmt.Sprintf("v%03d", version)
			item, isTaken := foreign[base+"-"+suffix]
			if !isTaken {
				break
			}
			// Without a last applied manifest, Clouddriver does not reuse the version.
			item.NestedObject("metadata")["annotations"] = map[string]any{
				artifactAnnotationPrefix + "type":    "kubernetes/" + kube.NormalizeKind(item.Ref().Kind),
				artifactAnnotationPrefix + "name":    base,
				artifactAnnotationPrefix + "version": suffix,
			}
		}
	}
}
