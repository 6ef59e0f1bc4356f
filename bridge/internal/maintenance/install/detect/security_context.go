package detect

import (
	"cmp"
	"context"
	"strconv"

	corev1 "k8s.io/api/core/v1"

	"github.com/fairlead/fairlead/bridge/internal/maintenance/install/spinnaker"
	"github.com/fairlead/fairlead/bridge/internal/maintenance/install/yamledit"
)

// SecurityContext holds the user and group IDs of Fairlead's containers.
type SecurityContext struct {
	OpenShift bool
	// RunAsUser, RunAsGroup and FSGroup are copied from Clouddriver's security context. Each is nil if Clouddriver does
	// not set it.
	RunAsUser, RunAsGroup, FSGroup *int64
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
	if c.OpenShift {
		s.RecordSetting(setting, "assigned by OpenShift", source)
		return nil
	}
	switch {
	case s.Spinnaker != nil:
		d := s.Spinnaker.PrimaryClouddriver()
		pod := cmp.Or(d.Spec.Template.Spec.SecurityContext, &corev1.PodSecurityContext{})
		container := cmp.Or(spinnaker.MainContainer(d).SecurityContext, &corev1.SecurityContext{})
		c.RunAsUser, c.RunAsGroup = cmp.Or(container.RunAsUser, pod.RunAsUser), cmp.Or(container.RunAsGroup,
			pod.RunAsGroup)
		c.FSGroup, source = pod.FSGroup, "Deployment "+d.Name
	case s.Base.Halyard != nil:
		settings := yamledit.Get(yamledit.Root(s.Base.Halyard.ServiceSettings[service]), "kubernetes",
			"securityContext")
		c.RunAsUser, c.FSGroup = parseID(yamledit.GetString(settings, "runAsUser")),
			parseID(yamledit.GetString(settings, "fsGroup"))
		source = "service settings in --base"
	}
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

func parseID(text string) *int64 {
	id, err := strconv.ParseInt(text, 10, 64)
	if err != nil {
		return nil
	}
	return &id
}
