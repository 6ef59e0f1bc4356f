package secrets

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"
)

// namespaceFile is the file in which Kubernetes provides the pod's namespace.
const namespaceFile = "/var/run/secrets/kubernetes.io/serviceaccount/namespace"

func inClusterConfig() (*rest.Config, string, error) {
	c, err := rest.InClusterConfig()
	if err != nil {
		return nil, "", fmt.Errorf("cannot read a k8s secret reference because the agent is not running in a pod with a service account: %w",
			err)
	}
	content, err := os.ReadFile(namespaceFile)
	return c, strings.TrimSpace(string(content)), err
}

// readKubernetes reads a Secret from the cluster that the agent runs in.
func (r *Reader) readKubernetes(ctx context.Context, ref Reference) ([]byte, error) {
	config, namespace, err := r.loadInClusterConfig()
	if err != nil {
		return nil, err
	}
	namespace = cmp.Or(ref.param("ns"), namespace)
	client, err := rest.HTTPClientFor(config)
	if err != nil {
		return nil, err
	}
	server, _, err := rest.DefaultServerUrlFor(config)
	if err != nil {
		return nil, err
	}
	address := server.JoinPath("api/v1/namespaces", url.PathEscape(namespace), "secrets",
		url.PathEscape(ref.param("n")))
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, address.String(), nil)
	if err != nil {
		return nil, err
	}
	request.Header.Set("Accept", "application/json")
	response, err := client.Do(request)
	if err != nil {
		return nil, err
	}
	defer func() { _ = response.Body.Close() }()
	body, err := io.ReadAll(&limitedBody{response.Body, maxSecretBytes})
	if err != nil {
		return nil, err
	}
	if response.StatusCode != http.StatusOK {
		var status metav1.Status
		_ = json.Unmarshal(body, &status)
		if response.StatusCode == http.StatusNotFound {
			return nil, fmt.Errorf("namespace %s: %w", namespace, ErrNotFound)
		}
		return nil, fmt.Errorf("namespace %s: %s: %s; the agent's service account needs the `get` permission on this Secret",
			namespace, response.Status, status.Message)
	}
	var secret corev1.Secret
	if err := json.Unmarshal(body, &secret); err != nil {
		return nil, fmt.Errorf("namespace %s: the API server response is not a Secret", namespace)
	}
	value, ok := secret.Data[ref.param("k")]
	if !ok {
		return nil, fmt.Errorf("key %s: %w", ref.param("k"), ErrNotFound)
	}
	return value, nil
}
