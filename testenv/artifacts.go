package testenv

import (
	"context"
	"fmt"
	"io"

	"github.com/fairlead/fairlead/testenv/internal/build"
)

// PluginJar returns the path of the plugin's jar, and builds it if necessary.
func PluginJar(ctx context.Context, progress io.Writer) (string, error) {
	cache, err := openCacheWithProgress(progress)
	if err != nil {
		return "", err
	}
	return cache.PluginJar(ctx)
}

// Artifacts are the programs and files of an environment, for callers that start them in containers instead of with Up.
type Artifacts struct {
	ClouddriverArtifacts

	// ControlPlane is the program that FAIRLEAD_CONTROL_PLANE selects. It takes ControlPlaneArg, and then the flags
	// that testenv/kube documents. For a prebuilt control plane, the argument is the directory of its components.
	ControlPlane, ControlPlaneArg string
	// NodeSimulator creates and simulates nodes for the cluster in its flag --nodes-of=KUBECONFIG.
	NodeSimulator                    string
	Kubectl, MariaDB, MariaDBInstall string
}

// ClouddriverArtifacts are the files that run a Clouddriver.
type ClouddriverArtifacts struct {
	Java string
	// ClassPath is Clouddriver's class path, and ClouddriverMain is the class to start.
	ClassPath, ClouddriverMain string
	// Jakarta reports whether Clouddriver is of the newer generation, which must be configured with the MariaDB
	// dialect.
	Jakarta bool
}

// FindClouddriver finds a Clouddriver version, or another of the same generation.
func FindClouddriver(ctx context.Context, version string, progress io.Writer) (ClouddriverArtifacts, error) {
	cache, err := openCacheWithProgress(progress)
	if err != nil {
		return ClouddriverArtifacts{}, err
	}
	found, err := cache.ClouddriverOrSameGeneration(ctx, version)
	if err != nil {
		return ClouddriverArtifacts{}, err
	}
	java, err := cache.JavaFor(ctx, found.ClassPath, found.Main)
	return ClouddriverArtifacts{Java: java.Program, ClassPath: found.ClassPath, ClouddriverMain: found.Main,
		Jakarta: found.Generation == build.Jakarta}, err
}

// FindContainerArtifacts finds or builds the artifacts for a Clouddriver version. If that version is missing, it uses
// another of the same generation.
func FindContainerArtifacts(ctx context.Context, version string, progress io.Writer) (*Artifacts, error) {
	cache, err := openCacheWithProgress(progress)
	if err != nil {
		return nil, err
	}
	clouddriver, err := FindClouddriver(ctx, version, progress)
	if err != nil {
		return nil, err
	}
	plane, err := cache.ControlPlane(ctx)
	if err != nil {
		return nil, err
	}
	artifacts := &Artifacts{ClouddriverArtifacts: clouddriver, ControlPlane: plane.Command[0],
		ControlPlaneArg: plane.Command[1]}
	for _, step := range []struct {
		into *string
		find func() (string, error)
	}{
		{&artifacts.NodeSimulator, func() (string, error) { return cache.Go(ctx, build.Embedded()) }},
		{&artifacts.Kubectl, func() (string, error) { return cache.Go(ctx, build.Kubectl()) }},
		{&artifacts.MariaDB, func() (string, error) { return cache.Tool(ctx, build.MariaDB()) }},
		{&artifacts.MariaDBInstall, func() (string, error) { return cache.Tool(ctx, build.MariaDBInstall()) }},
	} {
		if *step.into, err = step.find(); err != nil {
			return nil, err
		}
	}
	return artifacts, nil
}

// CreateNodes creates the nodes that kwok simulates, and waits until pods can be scheduled on them.
func CreateNodes(ctx context.Context, kubeconfig string) error {
	client, err := newKubeClient(kubeconfig)
	if err != nil {
		return err
	}
	return createNodes(ctx, client)
}

func openCacheWithProgress(progress io.Writer) (*build.Cache, error) {
	cache, err := build.Open()
	if err == nil {
		cache.OnProgress = func(text string) { _, _ = fmt.Fprintln(progress, text) }
	}
	return cache, err
}
