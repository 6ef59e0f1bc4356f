package testenv

import (
	"cmp"
	"context"
	"encoding/json"
	"time"

	authenticationv1 "k8s.io/api/authentication/v1"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
)

// serviceAccountKubeconfig creates a cluster-admin service account and returns a kubeconfig for it, so that each
// program that accesses a cluster has separate credentials. If namespace is set, it contains the service account, owns
// the role binding, and is the default of the kubeconfig.
func serviceAccountKubeconfig(ctx context.Context, adminKubeconfig, namespace, name string) ([]byte, error) {
	config, err := clientcmd.BuildConfigFromFlags("", adminKubeconfig)
	if err != nil {
		return nil, err
	}
	client, err := kubernetes.NewForConfig(config)
	if err != nil {
		return nil, err
	}
	meta := metav1.ObjectMeta{Name: name, Namespace: cmp.Or(namespace, metav1.NamespaceSystem)}
	binding := metav1.ObjectMeta{Name: name}
	if namespace != "" {
		owner, err := client.CoreV1().Namespaces().Get(ctx, namespace, metav1.GetOptions{})
		if err != nil {
			return nil, err
		}
		binding = metav1.ObjectMeta{Name: namespace + "-" + name, OwnerReferences: []metav1.OwnerReference{
			{APIVersion: "v1", Kind: "Namespace", Name: namespace, UID: owner.UID},
		}}
	}
	_, err = client.CoreV1().ServiceAccounts(meta.Namespace).Create(ctx, &corev1.ServiceAccount{ObjectMeta: meta},
		metav1.CreateOptions{})
	if err != nil && !apierrors.IsAlreadyExists(err) {
		return nil, err
	}
	_, err = client.RbacV1().ClusterRoleBindings().Create(ctx, &rbacv1.ClusterRoleBinding{
		ObjectMeta: binding,
		RoleRef:    rbacv1.RoleRef{APIGroup: rbacv1.GroupName, Kind: "ClusterRole", Name: "cluster-admin"},
		Subjects:   []rbacv1.Subject{{Kind: rbacv1.ServiceAccountKind, Name: name, Namespace: meta.Namespace}},
	}, metav1.CreateOptions{})
	if err != nil && !apierrors.IsAlreadyExists(err) {
		return nil, err
	}
	// The token must outlive the environment.
	seconds := int64((30 * 24 * time.Hour).Seconds())
	token, err := client.CoreV1().ServiceAccounts(meta.Namespace).CreateToken(ctx, name,
		&authenticationv1.TokenRequest{Spec: authenticationv1.TokenRequestSpec{ExpirationSeconds: &seconds}},
		metav1.CreateOptions{})
	if err != nil {
		return nil, err
	}
	return tokenKubeconfig(config, namespace, name, token.Status.Token)
}

// ServiceAccountKubeconfig creates a cluster-admin service account in kube-system and returns a kubeconfig for it. It
// is for tests whose accounts need separate credentials.
func ServiceAccountKubeconfig(ctx context.Context, adminKubeconfig, name string) ([]byte, error) {
	return serviceAccountKubeconfig(ctx, adminKubeconfig, "", name)
}

// tokenKubeconfig returns a self-contained kubeconfig that authenticates with token.
func tokenKubeconfig(config *rest.Config, namespace, user, token string) ([]byte, error) {
	if err := rest.LoadTLSFiles(config); err != nil {
		return nil, err
	}
	cluster := map[string]any{"server": config.Host}
	if len(config.CAData) > 0 {
		cluster["certificate-authority-data"] = config.CAData // encoding/json encodes bytes as base64
	}
	current := map[string]any{"cluster": "cluster", "user": user}
	if namespace != "" {
		current["namespace"] = namespace
	}
	// JSON is valid YAML.
	return json.MarshalIndent(map[string]any{
		"apiVersion": "v1", "kind": "Config", "current-context": "cluster",
		"clusters": []any{map[string]any{"name": "cluster", "cluster": cluster}},
		"users":    []any{map[string]any{"name": user, "user": map[string]any{"token": token}}},
		"contexts": []any{map[string]any{"name": "cluster", "context": current}},
	}, "", "  ")
}
