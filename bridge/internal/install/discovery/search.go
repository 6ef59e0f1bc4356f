package discovery

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/fairlead/fairlead/internal/shell"
)

const (
	podPageSize = 500
	// loginTimeout is added to the request timeout if the kubeconfig uses a credential plugin, because the plugin may
	// wait for the user to log in.
	loginTimeout = 3 * time.Minute
)

// findBridgePods returns the running bridges of one installation, best first.
func (c *Client) findBridgePods(ctx context.Context) ([]bridgePod, error) {
	namespaces := []string{c.cluster.Namespace}
	if !c.cluster.IsNamespaceExplicit {
		namespaces = append(slices.Compact(append(namespaces, DefaultNamespace)), metav1.NamespaceAll)
	}
	var searched, forbidden []string
	for _, namespace := range namespaces {
		pods, err := c.listBridges(ctx, namespace)
		switch {
		case apierrors.IsForbidden(err):
			forbidden = append(forbidden, namespace)
		case err != nil:
			return nil, c.explainListError(err)
		case len(pods) > 0:
			return c.selectRunning(pods)
		default:
			searched = append(searched, namespace)
		}
	}
	return nil, c.explainNoBridge(searched, forbidden)
}

// listBridges returns the pods in a namespace that run a bridge. It lists all pods and filters them, because the
// install methods have no label in common.
func (c *Client) listBridges(ctx context.Context, namespace string) ([]bridgePod, error) {
	selector := "status.phase!=Succeeded,status.phase!=Failed"
	if c.options.PodName != "" {
		selector += ",metadata.name=" + c.options.PodName
	}
	timeout := requestTimeout
	if c.cluster.Config.ExecProvider != nil {
		timeout += loginTimeout
	}
	var bridges []bridgePod
	for next := ""; ; {
		page, err := callWithTimeout(ctx, timeout, func(ctx context.Context) (*corev1.PodList, error) {
			request := c.restClient.Get().NamespaceIfScoped(namespace, namespace != metav1.NamespaceAll).
				Resource("pods").
				Param("fieldSelector", selector).Param("limit", strconv.Itoa(podPageSize)).MaxRetries(1)
			if next != "" {
				request.Param("continue", next)
			}
			page := &corev1.PodList{}
			return page, request.Do(ctx).Into(page)
		}, nil)
		if err != nil {
			return nil, err
		}
		for i := range page.Items {
			if pod, found := asBridgePod(&page.Items[i]); found {
				bridges = append(bridges, pod)
			}
		}
		if next = page.Continue; next == "" {
			return bridges, nil
		}
	}
}

func (c *Client) selectRunning(pods []bridgePod) ([]bridgePod, error) {
	var namespaces []string
	for _, pod := range pods {
		namespaces = append(namespaces, pod.Namespace)
	}
	slices.Sort(namespaces)
	if namespaces = slices.Compact(namespaces); len(namespaces) > 1 {
		return nil, errorf(Ambiguous, "context %q has bridges in several namespaces: %s; "+
			"select one with --bridge-namespace", c.cluster.Context, joinTruncated(namespaces))
	}
	if !c.cluster.IsNamespaceExplicit {
		c.cluster.Namespace, c.cluster.IsNamespaceExplicit = namespaces[0], true
	}

	slices.SortFunc(pods, comparePods)
	if best := pods[0]; !best.isRunning() {
		reason, crashed := best.notRunningReason()
		if crashed {
			return nil, errorf(Unavailable, "the bridge in %s is crashing (%s); to see why, run: %s",
				c.describePod(best), reason, c.logsCommand(best, best.containerStatus.State.Terminated == nil))
		}
		return nil, errorf(Unavailable, "the bridge in %s has not started (%s); to see why, run: %s",
			c.describePod(best), reason, c.kubectlCommand("describe pod "+best.Name))
	}
	return slices.DeleteFunc(pods, func(p bridgePod) bool { return !p.isRunning() }), nil
}

func (c *Client) explainListError(err error) error {
	if apierrors.IsUnauthorized(err) {
		return c.explainUnauthorized()
	}
	if request := (*url.Error)(nil); errors.As(err, &request) {
		err = request.Err
	}
	return errorf(Unavailable, "cannot reach the cluster of context %q at %s to find a bridge in namespace %q: %v; "+
		"check your connection and credentials, or select another cluster with --bridge-context",
		c.cluster.Context, c.apiServerURL, c.cluster.Namespace, err)
}

func (c *Client) explainUnauthorized() error {
	return errorf(Denied, "the cluster of context %q rejected your credentials for namespace %q (401 Unauthorized); "+
		"log in to the cluster again, or select another cluster with --bridge-context",
		c.cluster.Context, c.cluster.Namespace)
}

func (c *Client) explainNoBridge(searched, forbidden []string) error {
	if len(searched) == 0 {
		return errorf(Denied, `cannot find a bridge in context %q: you lack the RBAC permission "list" on "pods" in `+
			"%s; request the permission, or select Spinnaker's namespace with --bridge-namespace",
			c.cluster.Context, describeNamespaces(forbidden))
	}
	pod, scope := "pod", describeNamespaces(searched)
	if c.options.PodName != "" {
		pod = fmt.Sprintf("pod named %q", c.options.PodName)
	}
	if slices.Contains(searched, metav1.NamespaceAll) {
		scope, forbidden = "any namespace", nil
	}
	message := fmt.Sprintf("no bridge found in context %q: no %s in %s has a %s container",
		c.cluster.Context, pod, scope, bridgeName)
	if len(forbidden) > 0 {
		message += `, and you lack the RBAC permission "list" on "pods" in ` + describeNamespaces(forbidden)
	}
	return errorf(NotFound, "%s; select Spinnaker's cluster and namespace with --bridge-context and "+
		`--bridge-namespace, or run "fairlead install" to add a bridge`, message)
}

func describeNamespaces(namespaces []string) string {
	var parts []string
	for _, namespace := range namespaces {
		if namespace == metav1.NamespaceAll {
			parts = append(parts, "all namespaces")
		} else {
			parts = append(parts, fmt.Sprintf("namespace %q", namespace))
		}
	}
	return strings.Join(parts, " or ")
}

func (c *Client) describePod(pod bridgePod) string {
	return Location{Context: c.cluster.Context, Namespace: pod.Namespace, Pod: pod.Name}.String()
}

// kubectlCommand returns a kubectl command line for the bridge's cluster and namespace.
func (c *Client) kubectlCommand(args string) string {
	command := "kubectl"
	if c.cluster.KubeconfigPath != "" {
		command += " --kubeconfig " + shell.Quote(c.cluster.KubeconfigPath)
	}
	if c.cluster.Context != inClusterContext {
		command += " --context " + shell.Quote(c.cluster.Context)
	}
	return fmt.Sprintf("%s -n %s %s", command, c.cluster.Namespace, args)
}

func (c *Client) logsCommand(pod bridgePod, previous bool) string {
	args := fmt.Sprintf("logs %s -c %s", pod.Name, pod.container.Name)
	if previous {
		args += " --previous"
	}
	return c.kubectlCommand(args)
}
