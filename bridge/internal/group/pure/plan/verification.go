package plan

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/bridge/internal/core/readiness"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file separates the verification Jobs of a plan from its changes.

const (
	defaultVerificationDeadlineSeconds = json.Number("600")
	// verificationTTLSeconds lets Kubernetes delete a Job that no bridge has deleted. It replaces the manifest's own
	// value, because the result must outlast a restart of the bridge or the agent.
	verificationTTLSeconds = json.Number("3600")
	// maxVerificationPrefix leaves room for the suffix, and for the index in the host name of an indexed Job's pod.
	maxVerificationPrefix = 46
)

// IsVerification reports whether a manifest is a verification Job.
func IsVerification(o kube.Object) bool {
	return o.Annotation(readiness.VerifyAnnotation) == "true" && o.Ref().HasKind("job")
}

// AllSteps returns Steps followed by Verifications, in a new slice.
func (p *Plan) AllSteps() []Step { return slices.Concat(p.Steps, p.Verifications) }

// IsEmpty reports whether the plan neither changes nor verifies anything.
func (p *Plan) IsEmpty() bool { return len(p.Steps)+len(p.Verifications) == 0 }

// IsVerificationCommand reports whether a command has a verification Job, or deletes that Job in order to recreate it.
func (p *Plan) IsVerificationCommand(index int) bool {
	return slices.ContainsFunc(p.Verifications, func(s Step) bool {
		return s.CommandIndex == index || s.IsRecreate && s.CommandIndex == index+1
	})
}

// extractVerifications moves the verification Jobs from Steps to Verifications.
func (p *Plan) extractVerifications(seed string) error {
	var changes []Step
	for _, step := range p.Steps {
		if !IsVerification(step.Manifest) {
			changes = append(changes, step)
			continue
		}
		if step.IsRecreate { // The Job gets a new name, so there is nothing to delete.
			changes = changes[:len(changes)-1]
		}
		if err := step.convertToVerification(fmt.Sprint(seed, "/", len(p.Verifications))); err != nil {
			return err
		}
		p.Verifications = append(p.Verifications, step)
	}
	p.Steps = changes
	return nil
}

// convertToVerification makes the step create its Job under a name that is derived from seed, regardless of the
// deployment strategy. The API server therefore rejects a second Job of the same rollout.
func (s *Step) convertToVerification(seed string) (err error) {
	metadata := s.Manifest.NestedObject("metadata")
	prefix := cmp.Or(metadata.StringField("generateName"), s.Ref.Name)
	if name, _, versioned := s.Manifest.Version(); versioned {
		prefix = cmp.Or(name, prefix)
	}
	if prefix == "" {
		return errors.New("a verification Job has no metadata.name")
	}
	prefix = strings.TrimRight(prefix[:min(len(prefix), maxVerificationPrefix)], "-.")
	s.Ref.Name = fmt.Sprintf("%s-%.5x", prefix, sha256.Sum256([]byte(seed)))
	metadata["name"] = s.Ref.Name
	if spec := s.Manifest.NestedObject("spec"); spec != nil {
		setVerificationDefaults(spec)
	}
	s.Op, err = WithManifest(AsCreate(s.Op), s.Manifest)
	return err
}

// VerificationRef identifies a verification Job without the suffix of its rollout.
func (s Step) VerificationRef() kube.Ref {
	s.Ref.Name = s.Ref.Name[:strings.LastIndexByte(s.Ref.Name, '-')]
	return s.Ref
}

// VerificationCommand returns the command from which another rollout can run the same verification Job.
func (s Step) VerificationCommand() (*linkv1.Operation, error) {
	op, err := WithManifest(s.Op, s.Manifest.With(s.VerificationRef().Name, "metadata", "name"))
	if err == nil {
		op.Caller = nil
	}
	return op, err
}

func setVerificationDefaults(spec kube.Object) {
	spec["ttlSecondsAfterFinished"] = verificationTTLSeconds
	if spec["activeDeadlineSeconds"] == nil {
		spec["activeDeadlineSeconds"] = defaultVerificationDeadlineSeconds
	}
	// With the default of Kubernetes, a check could fail six times and still pass.
	if spec["backoffLimit"] == nil && spec["backoffLimitPerIndex"] == nil {
		spec["backoffLimit"] = json.Number("0")
	}
	// With OnFailure, Kubernetes deletes the pod of a failed Job together with its termination message.
	if pod := spec.NestedObject("template", "spec"); pod.StringField("restartPolicy") == "OnFailure" {
		pod["restartPolicy"] = "Never"
	}
}
