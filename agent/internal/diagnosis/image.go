package diagnosis

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// pullFailureDelay is the time in which a registry usually rejects a pull. A retry that takes longer may be succeeding.
const pullFailureDelay = 3 * time.Second

// pullErrorPrefixPattern matches the context that the kubelet and the container runtime put before the registry's
// reason.
var pullErrorPrefixPattern = regexp.MustCompile(`^((` + strings.Join([]string{
	`(Back-off pulling|Failed to pull|failed to pull and unpack|Failed to inspect) image "[^"]*"`,
	`failed to resolve (reference "[^"]*"|image)`,
	`ErrImagePull`,
	`Error response from daemon`,
	`[^\s"]+/[^\s"]+[:@][^\s"]+`, // This is the full name of the image.
}, "|") + `)(: |$)|rpc error: code = \w+ desc = )+`)

// registryOutagePattern matches the reasons of a registry that is unavailable or limits the rate of pulls.
var registryOutagePattern = regexp.MustCompile(`(?i)too ?many ?requests|QPS exceeded|service unavailable|bad gateway|` +
	`internal server error|(i/o|handshake|gateway) time-?out|deadline exceeded|connection (refused|reset)`)

func (c container) imageFinding(waiting *corev1.ContainerStateWaiting) *finding {
	// The kubelet may add ":latest" to the image, as in "nginx:latest".
	image := c.events.filter(func(e event) bool {
		return strings.Contains(e.message, `"`+c.spec.Image+`"`) || strings.Contains(e.message, `"`+c.spec.Image+`:latest"`)
	})
	pullErrors := image.withReason("Failed", "InspectFailed", "ErrImageNeverPull")
	failures := image.withReason("Failed", "InspectFailed", "ErrImageNeverPull", "BackOff")

	var reason string
	switch waiting.Reason {
	case "ErrImageNeverPull":
		reason = "not present on the node, and imagePullPolicy is Never"
	case "InvalidImageName":
		reason = "invalid image name"
	default:
		// During a backoff, older kubelets have the registry's reason only in an event.
		reason = cmp.Or(pullErrorPrefixPattern.ReplaceAllString(waiting.Message, ""),
			pullErrorPrefixPattern.ReplaceAllString(pullErrors.newest().message, ""))
	}
	f := &finding{
		causeType: linkv1.Cause_TYPE_IMAGE_PULL,
		message:   strings.TrimSuffix(fmt.Sprintf("cannot pull image %q: %s", c.spec.Image, removeCredentialsAndIPs(reason)), ": "),
		since:     c.waitingSince(failures, image.withReason("Pulled").newest().lastSeenAt),
		waiting:   registryOutagePattern.MatchString(reason),
	}
	f.lastFailedAt = pullErrors.newest().lastSeenAt
	// The status keeps the last error for as long as the next pull takes.
	retry := image.withReason("Pulling").newest().lastSeenAt
	f.transient = len(failures) > 0 && retry.After(pullErrors.newest().lastSeenAt) &&
		!retry.Before(failures.newest().lastSeenAt) && c.now.Sub(retry) > pullFailureDelay
	return f
}
