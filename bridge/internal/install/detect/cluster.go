package detect

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"path"
	"slices"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/rest"

	"github.com/fairlead/fairlead/bridge/internal/install/discovery"
	"github.com/fairlead/fairlead/bridge/internal/install/report"
	"github.com/fairlead/fairlead/bridge/internal/install/spinnaker"
)

// requestTimeout limits each request to the API server.
const requestTimeout = 20 * time.Second

const offlineHint = "or pass --offline to use flags and defaults instead"

// clusterReader reads from the API server. It sends only GET requests.
type clusterReader struct {
	client      *rest.RESTClient
	contextName string
}

func newClusterReader(selected *discovery.Cluster) (*clusterReader, error) {
	config := dynamic.ConfigFor(selected.Config)
	config.Timeout, config.AcceptContentTypes, config.QPS = requestTimeout, "application/json", -1
	client, err := rest.UnversionedRESTClientFor(config)
	if err != nil {
		return nil, report.InvalidOptionf("cannot use context %q: %v; fix the kubeconfig, %s", selected.Context, err, offlineHint)
	}
	return &clusterReader{client: client, contextName: selected.Context}, nil
}

// doRequest sends a request, decodes the response, and reports whether the resource exists. action describes the
// request for error messages, such as "list deployments in all namespaces".
func (c *clusterReader) doRequest(ctx context.Context, request *rest.Request, action string, into any) (bool, error) {
	result := request.MaxRetries(0).Do(ctx)
	var status apierrors.APIStatus
	switch err := result.Error(); {
	case ctx.Err() != nil:
		return false, ctx.Err()
	case apierrors.IsNotFound(err):
		return false, nil
	case apierrors.IsForbidden(err):
		return false, report.Errorf(report.Denied, "context %q is not allowed to %s; ask for permission to list deployments and to get "+
			"configmaps, secrets, and services in Spinnaker's namespace, %s", c.contextName, action, offlineHint)
	case errors.As(err, &status) && status.Status().Code == http.StatusUnauthorized:
		return false, report.Errorf(report.Denied, "the API server rejected the credentials of context %q; log in again, %s",
			c.contextName, offlineHint)
	case err != nil:
		return false, report.Errorf(report.Unreachable, "cannot %s with context %q: %v; check the connection, select another "+
			"cluster with --context, %s", action, c.contextName, err, offlineHint)
	}
	body, err := result.Raw()
	if err != nil || json.Unmarshal(body, into) != nil {
		return false, report.Errorf(report.Unreachable, "cannot %s with context %q: the response is not from a Kubernetes API server; "+
			"check the server address in the kubeconfig", action, c.contextName)
	}
	return true, nil
}

// get reads a resource of the core API group.
func (c *clusterReader) get(ctx context.Context, namespace, resource, name string, into any) (bool, error) {
	return c.doRequest(ctx, c.client.Get().AbsPath("/api/v1").Namespace(namespace).Resource(resource).Name(name),
		fmt.Sprintf("get %s/%s in namespace %q", resource, name, namespace), into)
}

// listDeployments lists the Deployments in a namespace. If namespace is empty, it lists only the Clouddriver
// Deployments, in all namespaces.
func (c *clusterReader) listDeployments(ctx context.Context, namespace string) ([]appsv1.Deployment, error) {
	request := c.client.Get().AbsPath(path.Join("/apis/apps/v1/namespaces", namespace, "deployments"))
	action := fmt.Sprintf("list deployments in namespace %q", namespace)
	if namespace == "" {
		action = "list deployments in all namespaces"
		request = c.client.Get().AbsPath("/apis/apps/v1/deployments").Param("labelSelector",
			spinnaker.NameLabel+" in (clouddriver,"+strings.Join(spinnaker.SplitClouddriverServices(), ",")+")")
	}
	var list appsv1.DeploymentList
	_, err := c.doRequest(ctx, request, action, &list)
	return list.Items, err
}

// isOpenShift reports whether the cluster has security context constraints, which assign user and group IDs to pods.
func (c *clusterReader) isOpenShift(ctx context.Context) (bool, error) {
	return c.doRequest(ctx, c.client.Get().AbsPath("/apis/security.openshift.io/v1"), "discover API groups",
		&struct{}{})
}

func (c *clusterReader) hasIstio(ctx context.Context) (bool, error) {
	return c.doRequest(ctx, c.client.Get().AbsPath("/apis/networking.istio.io/v1beta1"), "discover API groups",
		&struct{}{})
}

// getData returns the keys and values of a Secret or ConfigMap, or nil if it does not exist.
func (c *clusterReader) getData(ctx context.Context, namespace string,
	ref spinnaker.ObjectRef) (map[string][]byte, error) {
	if ref.Kind == spinnaker.SecretKind {
		var secret corev1.Secret
		if found, err := c.get(ctx, namespace, "secrets", ref.Name, &secret); !found {
			return nil, err
		}
		return spinnaker.MergeData(secret.Data, nil), nil
	}
	var configMap corev1.ConfigMap
	if found, err := c.get(ctx, namespace, "configmaps", ref.Name, &configMap); !found {
		return nil, err
	}
	return spinnaker.MergeData(configMap.BinaryData, configMap.Data), nil
}

// locateSpinnaker finds Spinnaker in the cluster. If selected is true, it searches only namespace. Otherwise, it
// searches all namespaces and uses namespace as a fallback.
func (c *clusterReader) locateSpinnaker(ctx context.Context, namespace string, selected bool) (*spinnaker.Installation,
	error) {
	if !selected {
		namespaces, err := c.spinnakerNamespaces(ctx)
		switch {
		case err != nil && !report.HasReason(err, report.Denied):
			return nil, err
		case len(namespaces) > 1:
			return nil, report.InvalidOptionf("found Spinnaker in several namespaces of context %q (%s); select one with --namespace",
				c.contextName, strings.Join(namespaces, ", "))
		case len(namespaces) == 1:
			namespace = namespaces[0]
		}
	}
	deployments, err := c.listDeployments(ctx, namespace)
	if err != nil {
		return nil, err
	}
	if s, err := spinnaker.FindInstallation(deployments, fmt.Sprintf("namespace %q", namespace)); s != nil ||
		err != nil {
		return s, err
	}
	fix := "select its cluster with --context, or pass --offline to generate files for a new Spinnaker"
	switch namespaces, err := c.spinnakerNamespaces(ctx); {
	case report.HasReason(err, report.Denied):
		fix = "this context cannot search other namespaces, so select Spinnaker's namespace with --namespace, such as " +
			"--namespace " + discovery.DefaultNamespace
	case err != nil:
		return nil, err
	case len(namespaces) > 0:
		fix = "pass --namespace with a namespace that has one: " + strings.Join(namespaces, ", ")
	}
	return nil, report.Errorf(report.NotFound, "no Spinnaker found in namespace %q of context %q (no Clouddriver Deployment); %s",
		namespace, c.contextName, fix)
}

func (c *clusterReader) spinnakerNamespaces(ctx context.Context) ([]string, error) {
	deployments, err := c.listDeployments(ctx, "")
	var namespaces []string
	for _, d := range deployments {
		namespaces = append(namespaces, d.Namespace)
	}
	slices.Sort(namespaces)
	return slices.Compact(namespaces), err
}
