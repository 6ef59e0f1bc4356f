package build

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path"
	"strings"
	"time"
)

const (
	// officialImageSource is the name of the source that pulls the official image of any requested release.
	officialImageSource = "the official Docker image"
	// clouddriverHome is Clouddriver's directory in official images.
	clouddriverHome = "/opt/clouddriver"
	// engineTimeout is how long the Docker engine may take to respond.
	engineTimeout = 5 * time.Second
	// registryTimeout is how long a pull may take to print its first line.
	registryTimeout = 20 * time.Second
	// pullTimeout and copyTimeout allow for an image of 1 to 2 GB.
	pullTimeout, copyTimeout = 20 * time.Minute, 5 * time.Minute
)

// officialImage returns Spinnaker's Clouddriver image for a release.
func officialImage(release string) string {
	if release == "" {
		release = DefaultClouddriver
	}
	if own := versionOf(release); own.compare("2025") < 0 {
		return "us-docker.pkg.dev/spinnaker-community/docker/clouddriver:" + string(own)
	}
	if strings.Count(release, ".")+strings.Count(release, "-") < 2 && !strings.HasPrefix(release, "main-") {
		release += "-latest"
	}
	return "ghcr.io/spinnaker/clouddriver:" + release
}

// imageSource returns a source for the configured image, or else for the official image of the requested release.
func (c *Cache) imageSource(configured string) clouddriverSource {
	name := officialImageSource
	if configured != "" {
		name = imageVariable + "=" + configured
	}
	return clouddriverSource{name, func(ctx context.Context, requested string) ([]candidate, error) {
		image, tag := configured, requested
		if configured == "" {
			image = officialImage(requested)
		} else if at := strings.LastIndex(path.Base(configured), ":"); at >= 0 {
			tag = path.Base(configured)[at+1:]
		}
		home, err := c.unpackImage(ctx, imageService{
			name: "Clouddriver", dir: clouddriverHome, homeVariable: homeVariable,
			validate: func(home string) error { _, err := readClouddriverHome(home); return err },
		}, image, configured != "")
		if err == nil {
			var o candidate
			if o, err = readClouddriverHome(home); err == nil {
				o.tag = tag
				return []candidate{o}, nil
			}
		}
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
		if configured == "" {
			return nil, unavailableError(fmt.Sprintf("no image %s: %v", image, err))
		}
		return nil, fmt.Errorf("%s=%s: %w", imageVariable, configured, err)
	}}
}

// imageService is a Spinnaker service that can be copied out of an image.
type imageService struct {
	// name is the service, and dir is its directory in official images.
	name, dir string
	// homeVariable is the environment variable that selects an unpacked distribution instead.
	homeVariable string
	// validate returns an error unless home is a distribution of the service.
	validate func(home string) error
}

// unpackImage copies a service out of an image into the cache, once, and returns its directory.
func (c *Cache) unpackImage(ctx context.Context, service imageService, image string, explicit bool) (string, error) {
	entry, home := strings.ToLower(service.name)+"-image", service.dir
	docker, err := exec.LookPath("docker")
	if err != nil {
		return "", errors.New("docker not found in PATH: install Docker, or set " +
			service.homeVariable)
	}
	run := func(timeout time.Duration, arguments ...string) (string, error) {
		timeoutCtx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		out, err := Run(timeoutCtx, "/", nil, docker, arguments...)
		if errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil {
			err = fmt.Errorf("docker %s timed out after %v", arguments[0], timeout)
		}
		return strings.TrimSpace(out), err
	}
	if _, err := run(engineTimeout, "version", "--format", "{{.Server.Version}}"); err != nil {
		return "", fmt.Errorf("cannot connect to Docker: start it, or set %s (%s)",
			service.homeVariable, lastLine(err))
	}
	id, err := run(engineTimeout, "image", "inspect", "--format", "{{.Id}}", image)
	if err != nil {
		if os.Getenv("FAIRLEAD_INSTALL") == "no" && !explicit {
			return "", errors.New("the image is not present, and FAIRLEAD_INSTALL=no disables pulling")
		}
		if err := c.pull(ctx, docker, image); err != nil {
			return "", err
		}
		if id, err = run(engineTimeout, "image", "inspect", "--format", "{{.Id}}", image); err != nil {
			return "", err
		}
	}
	return c.Once(ctx, entry, strings.ReplaceAll(id, ":", "-"), func(to string) error {
		c.reportProgress("copying %s from the image %s", service.name, image)
		container, err := run(copyTimeout, "create", image)
		if err != nil {
			return err
		}
		defer func() {
			timeoutCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), copyTimeout)
			defer cancel()
			_, _ = Run(timeoutCtx, "/", nil, docker, "rm", "--force", container)
		}()
		_, err = run(copyTimeout, "cp", container+":"+home, to)
		if err == nil {
			err = service.validate(to)
		}
		if err != nil {
			err = fmt.Errorf("the image has no %s in %s (%s); use an image with the official layout",
				service.name, home, lastLine(err))
		}
		return explainDiskFull(err, c.Dir, "set FAIRLEAD_CACHE to another directory")
	})
}

// pull pulls an image. It times out if the registry does not respond or the download stalls.
func (c *Cache) pull(ctx context.Context, docker, image string) error {
	c.reportProgress("pulling the image %s (1 to 2 GB)", image)
	timeoutCtx, cancel := context.WithTimeout(ctx, pullTimeout)
	defer cancel()
	command := exec.CommandContext(timeoutCtx, docker, "pull", image)
	command.WaitDelay = 10 * time.Second
	out, err := command.StdoutPipe()
	if err != nil {
		return err
	}
	var stderr strings.Builder
	command.Stderr = &stderr
	if err := command.Start(); err != nil {
		return err
	}
	firstLineTimer := time.AfterFunc(registryTimeout, cancel)
	layers, done, lastReport := 0, 0, time.Now()
	for lines := bufio.NewScanner(out); lines.Scan(); {
		if firstLineTimer.Stop(); strings.HasSuffix(lines.Text(), ": Pulling fs layer") {
			layers++
		}
		if strings.HasSuffix(lines.Text(), ": Pull complete") {
			done++
		}
		if time.Since(lastReport) > 10*time.Second {
			c.reportProgress("pulled %d of %d layers", done, layers)
			lastReport = time.Now()
		}
	}
	err = command.Wait()
	firstLineTimer.Stop()
	switch {
	case err == nil || ctx.Err() != nil:
		return ctx.Err()
	case errors.Is(timeoutCtx.Err(), context.DeadlineExceeded):
		return fmt.Errorf("the pull timed out after %v", pullTimeout)
	case timeoutCtx.Err() != nil:
		return fmt.Errorf("the registry did not respond within %v", registryTimeout)
	}
	err = fmt.Errorf("the pull failed: %s", lastLine(errors.New(stderr.String())))
	return explainDiskFull(err, "Docker's data directory", "move it to a larger disk")
}

// lastLine returns the last line of an error message.
func lastLine(err error) string {
	return strings.TrimSpace(Tail(err.Error(), 1))
}
