package detect

import (
	"cmp"
	"context"
	"regexp"
	"strconv"

	corev1 "k8s.io/api/core/v1"

	"github.com/fairlead/fairlead/bridge/internal/install/spinnaker"
)

// SecurityContext holds the user and group IDs of Fairlead's containers.
type SecurityContext struct {
	OpenShift bool
	// RunAsUser, RunAsGroup and FSGroup are copied from Clouddriver's security context. Each is nil if Clouddriver does
	// not set it.
	RunAsUser, RunAsGroup, FSGroup *int64
	// NeedsFSGroup is true if Clouddriver's pods must get an fsGroup, unless the base sets one.
	NeedsFSGroup bool
	// knownOpenShift and hasOfficialImage are nil if they are assumed.
	knownOpenShift, hasOfficialImage *bool
}

func (c *SecurityContext) resolve(ctx context.Context, s *sources, service string) (err error) {
	const setting = "User ID"
	source := "--openshift"
	if s.OpenShift != nil {
		c.OpenShift = *s.OpenShift
	} else if s.cluster != nil {
		if c.OpenShift, err = s.cluster.isOpenShift(ctx); err != nil {
			return err
		}
		source = "API group security.openshift.io"
	}
	if s.OpenShift != nil || s.cluster != nil {
		c.knownOpenShift = new(c.OpenShift)
	}
	if c.OpenShift {
		s.RecordSetting(setting, "assigned by OpenShift", source)
		return nil
	}
	if s.Spinnaker != nil {
		d := s.Spinnaker.PrimaryClouddriver()
		pod := cmp.Or(d.Spec.Template.Spec.SecurityContext, &corev1.PodSecurityContext{})
		container := cmp.Or(spinnaker.MainContainer(d).SecurityContext, &corev1.SecurityContext{})
		c.RunAsUser, c.RunAsGroup = cmp.Or(container.RunAsUser, pod.RunAsUser), cmp.Or(container.RunAsGroup,
			pod.RunAsGroup)
		c.FSGroup, source = pod.FSGroup, "Deployment "+d.Name
		c.hasOfficialImage = new(officialImagePattern.MatchString(spinnaker.MainContainer(d).Image))
	} else if s.Recorded != nil {
		recorded := s.Recorded.Clouddriver
		c.RunAsUser, c.RunAsGroup, c.FSGroup = recorded.RunAsUser, recorded.RunAsGroup, recorded.FSGroup
		c.hasOfficialImage, source = recorded.HasOfficialImage, RecordFile
	}
	if declared := s.Base.DeclaredPod(service); s.Base.Halyard != nil {
		user := declared.SecurityContext.RunAsUser
		for _, container := range declared.Containers {
			if container.Name == service && container.SecurityContext != nil {
				user = cmp.Or(container.SecurityContext.RunAsUser, user)
			}
		}
		if user != nil {
			c.RunAsUser, source = user, "service settings in --base"
		}
		c.FSGroup = cmp.Or(declared.SecurityContext.FSGroup, c.FSGroup)
	}
	c.resolveFSGroup(s, service)
	switch {
	case c.RunAsUser != nil && *c.RunAsUser != 0:
		s.RecordSetting(setting, strconv.FormatInt(*c.RunAsUser, 10), source)
	case c.RunAsUser != nil:
		// Clouddriver runs as root. Use the default user, because Fairlead's containers never run as root. Clouddriver
		// can still read their files.
		c.RunAsUser, c.RunAsGroup = nil, nil
		s.RecordSetting(setting, strconv.Itoa(DefaultClouddriverUID), "Clouddriver runs as root")
	case s.cluster != nil || s.OpenShift != nil:
		s.RecordSetting(setting, strconv.Itoa(DefaultClouddriverUID), "the default of Clouddriver's images")
	default:
		s.RecordDefault(setting, strconv.Itoa(DefaultClouddriverUID), "--openshift")
	}
	return nil
}

// resolveFSGroup decides whether Clouddriver's pods need a group. The plugin reads a file that only the bridge's user
// and group can read, so a group is necessary if the bridge cannot run as Clouddriver's user.
func (c *SecurityContext) resolveFSGroup(s *sources, service string) {
	isInBase := s.Base.DeclaredPod(service).SecurityContext.FSGroup != nil
	var deployed *corev1.PodSecurityContext
	if s.PreviousBridge != nil && s.deployedSpinnaker != nil {
		deployed = s.deployedSpinnaker.PrimaryClouddriver().Spec.Template.Spec.SecurityContext
	}
	if recorded := s.offlineRecord().Clouddriver; recorded.NeedsFSGroup {
		deployed = &corev1.PodSecurityContext{FSGroup: recorded.FSGroup}
	}
	source := "Clouddriver's image has an unknown user; set its runAsUser to avoid this"
	// The user's volumes may rely on the group of an earlier install. Halyard's service settings keep it themselves.
	if deployed != nil && deployed.FSGroup != nil && !isInBase && s.Base.InstallMethod != spinnaker.Halyard {
		c.NeedsFSGroup, c.FSGroup, source = true, deployed.FSGroup, PreviousBridgeSource
	} else {
		// A Halyard sidecar gets its user only from the settings of each service.
		c.NeedsFSGroup = !s.Standalone && (c.RunAsUser == nil || s.HasHalyardSidecar()) &&
			!c.runsOfficialImage(s, service)
	}
	if c.NeedsFSGroup && !isInBase && (c.RunAsUser == nil || !s.HasHalyardSidecar()) {
		group := cmp.Or(c.FSGroup, new(int64(DefaultClouddriverUID)))
		s.RecordSetting("Pod fsGroup", strconv.FormatInt(*group, 10), source)
	}
}

var officialImagePattern = regexp.MustCompile(`^(ghcr\.io/spinnaker|us-docker\.pkg\.dev/spinnaker-community)/`)

// runsOfficialImage reports whether Clouddriver is known to run an image with DefaultClouddriverUID.
func (c *SecurityContext) runsOfficialImage(s *sources, service string) bool {
	var declared string
	for _, container := range s.Base.DeclaredPod(service).Containers {
		if container.Name == service {
			declared = cmp.Or(container.Image, declared)
		}
	}
	if declared != "" {
		return officialImagePattern.MatchString(declared)
	}
	if c.hasOfficialImage != nil {
		return *c.hasOfficialImage
	}
	return s.Base.Halyard != nil && s.Base.Halyard.IsOfficialRelease()
}
