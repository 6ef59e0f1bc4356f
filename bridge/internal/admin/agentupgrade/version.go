package agentupgrade

import (
	"cmp"
	"regexp"
	"strings"

	utilversion "k8s.io/apimachinery/pkg/util/version"

	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/versions"
)

// commitPattern matches the build metadata that a release reports, if any.
var commitPattern = regexp.MustCompile(`^([0-9a-f]{12})?$`)

// target is the build that agents should run.
type target struct {
	// version is the tag of the build's image.
	version *utilversion.Version
	// build is the version as the agent reports it. It can add the commit of a release.
	build string
	// isExplicit is true if the user chose the version, which allows a downgrade.
	isExplicit bool
}

func (u *Upgrader) resolveTarget(requested string) (target, error) {
	own := utilversion.MustParseSemantic(u.BridgeVersion).WithBuildMetadata("")
	build := cmp.Or(requested, u.BridgeVersion)
	v, err := utilversion.ParseSemantic(build)
	switch {
	case err != nil || !commitPattern.MatchString(v.BuildMetadata()):
		return target{}, errorf(reasoncode.InvalidField, "unknown version %q; specify a version such as %s", requested, own)
	case v.GreaterThan(own) && (v.Major() != own.Major() || v.Minor() != own.Minor()):
		return target{}, errorf(reasoncode.InvalidField, "version %s is newer than this bridge (%s); upgrade the bridges first", v, own)
	case isTooOld(v, own):
		return target{}, errorf(reasoncode.InvalidField,
			"version %s is more than one release older than this bridge (%s); roll back one release at a time, agents first", v, own)
	}
	return target{version: v.WithBuildMetadata(""), build: build, isExplicit: requested != ""}, nil
}

// isTooOld reports whether v is more than one release older than other. Patch releases do not count.
func isTooOld(v, other *utilversion.Version) bool {
	return v.Major() < other.Major() || v.Major() == other.Major() && v.Minor()+1 < other.Minor()
}

// matches reports whether an agent that reports this version runs the target.
func (t target) matches(reported string) bool { return versions.IsSame(reported, t.build) }

// isSatisfiedBy reports whether an agent needs no change.
func (t target) isSatisfiedBy(reported string) bool {
	return t.matches(reported) || !t.isExplicit && versions.IsOlder(t.build, reported)
}

// imageFor returns an image with the target's tag and without a digest.
func (t target) imageFor(image string) string {
	repository, tag := splitImage(image)
	if strings.HasPrefix(tag, "v") {
		return repository + ":v" + t.version.String()
	}
	return repository + ":" + t.version.String()
}

func splitImage(image string) (repository, tag string) {
	image, _, _ = strings.Cut(image, "@")
	if i := strings.LastIndex(image, ":"); i > strings.LastIndex(image, "/") {
		return image[:i], image[i+1:]
	}
	return image, ""
}

// isPinned reports whether replacing the tag would discard a choice, such as a digest or the suffix "-fips".
func isPinned(image, reported string) bool {
	_, tag := splitImage(image)
	v, err := utilversion.ParseSemantic(tag)
	return err != nil || strings.Contains(image, "@") ||
		v.PreRelease() != "" && v.String() != strings.TrimPrefix(reported, "v")
}
