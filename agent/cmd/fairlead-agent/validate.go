package main

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"time"

	"github.com/fairlead/fairlead/agent/internal/cloud"
	"github.com/fairlead/fairlead/agent/internal/cluster"
	"github.com/fairlead/fairlead/agent/internal/config"
	"github.com/fairlead/fairlead/agent/internal/credentials"
)

// validateCredentials validates an account's credentials without using the network. It also returns notes about the
// credentials for the user.
func validateCredentials(a config.Account, settings *config.Config) (notes []string, err error) {
	switch {
	case a.ServiceAccount:
		return nil, nil // Skip the validation, because the service account token exists only inside the agent's pod.
	case a.KubeconfigSecret != nil:
		return []string{"the kubeconfig is in a secret store and was not checked"}, nil
	}
	policy := credentials.Policy{AllowedExecPlugins: settings.Kubernetes.ExecPlugins, Cloud: cloud.New(nil)}
	access, err := credentials.Load(context.Background(), credentials.Location{KubeconfigFile: a.KubeconfigFile,
		Context: a.Context, Server: a.Server, Insecure: a.Insecure}, credentials.Options{Policy: policy})
	if err != nil {
		return nil, err
	}
	if expiry := access.ExpiryProblem(time.Now()); expiry != "" {
		return access.Warnings, errors.New("kubeconfigFile " + a.KubeconfigFile + ": " + expiry + "; " +
			access.RejectionHint)
	}
	notes = access.Warnings
	if program := access.RESTConfig.ExecProvider; program != nil {
		if _, lookErr := exec.LookPath(program.Command); lookErr != nil {
			notes = append(notes, fmt.Sprintf("exec: %s is not installed on this machine; make sure that the agent image includes it",
				program.Command))
		}
	}
	c, err := cluster.New(a, cluster.Options{Access: access, NoProxy: settings.Kubernetes.NoProxy})
	if err != nil {
		return notes, err
	}
	c.Close()
	return notes, nil
}
