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
	// clouddriverHome is where official images have Clouddriver.
	clouddriverHome = "/opt/clouddriver"
	// engineLimit is how long Docker's engine may take to say that it is there.
	engineLimit = 5 * time.Second
	// registryLimit is how long a registry may take to say that it has the image.
	registryLimit = 20 * time.Second
	// pullLimit and copyLimit are for an image of 1 to 2 GB.
	pullLimit, copyLimit = 20 * time.Minute, 5 * time.Minute
)

// officialImage is Spinnaker's own image of a release.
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

// imagePlace is the image that somebody named, or else the official one of the release that is wanted.
func (c *Cache) imagePlace(given string) place {
	name := "the official Docker image"
	if given != "" {
		name = imageVariable + "=" + given
	}
	return place{name, func(ctx context.Context, asked string) ([]offer, error) {
		image, tag := given, asked
		if given == "" {
			image = officialImage(asked)
		} else if at := strings.LastIndex(path.Base(given), ":"); at >= 0 {
			tag = path.Base(given)[at+1:]
		}
		home, err := c.unpackImage(ctx, imageService{
			name: "Clouddriver", homeVariable: homeVariable,
			validate: func(home string) error { _, err := unpacked(home); return err },
		}, image, given != "")
		if err == nil {
			var o offer
			if o, err = unpacked(home); err == nil {
				o.tag = tag
				return []offer{o}, nil
			}
		}
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
		if given == "" {
			return nil, absent(fmt.Sprintf("no image %s: %v", image, err))
		}
		return nil, fmt.Errorf("%s=%s: %w", imageVariable, given, err)
	}}
}

// imageService is a Spinnaker service that can be copied out of an image.
type imageService struct {
	// name is the service. In lowercase, it is also the directory under /opt in official images.
	name string
	// homeVariable is the environment variable that selects an unpacked distribution instead.
	homeVariable string
	// validate returns an error unless home is a distribution of the service.
	validate func(home string) error
}

// unpackImage copies a service out of an image into the cache, once, and returns its directory.
func (c *Cache) unpackImage(ctx context.Context, service imageService, image string, named bool) (string, error) {
	entry, home := strings.ToLower(service.name)+"-image", "/opt/"+strings.ToLower(service.name)
	docker, err := exec.LookPath("docker")
	if err != nil {
		return "", errors.New("docker not found in PATH: install Docker, or set " +
			service.homeVariable)
	}
	run := func(limit time.Duration, arguments ...string) (string, error) {
		limited, cancel := context.WithTimeout(ctx, limit)
		defer cancel()
		out, err := Run(limited, "/", nil, docker, arguments...)
		if errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil {
			err = fmt.Errorf("docker %s timed out after %v", arguments[0], limit)
		}
		return strings.TrimSpace(out), err
	}
	if _, err := run(engineLimit, "version", "--format", "{{.Server.Version}}"); err != nil {
		return "", fmt.Errorf("cannot connect to Docker: start it, or set %s (%s)",
			service.homeVariable, lastLine(err))
	}
	id, err := run(engineLimit, "image", "inspect", "--format", "{{.Id}}", image)
	if err != nil {
		if os.Getenv("FAIRLEAD_INSTALL") == "no" && !named {
			return "", errors.New("the image is not present, and FAIRLEAD_INSTALL=no disables pulling")
		}
		if err := c.pull(ctx, docker, image); err != nil {
			return "", err
		}
		if id, err = run(engineLimit, "image", "inspect", "--format", "{{.Id}}", image); err != nil {
			return "", err
		}
	}
	return c.Once(ctx, entry, strings.ReplaceAll(id, ":", "-"), func(to string) error {
		c.tell("copying %s from the image %s", service.name, image)
		container, err := run(copyLimit, "create", image)
		if err != nil {
			return err
		}
		defer func() {
			limited, cancel := context.WithTimeout(context.WithoutCancel(ctx), copyLimit)
			defer cancel()
			_, _ = Run(limited, "/", nil, docker, "rm", "--force", container)
		}()
		_, err = run(copyLimit, "cp", container+":"+home, to)
		if err == nil {
			err = service.validate(to)
		}
		if err != nil {
			err = fmt.Errorf("the image has no %s in %s (%s); use an image with the official layout",
				service.name, home, lastLine(err))
		}
		return full(err, c.Dir, "set FAIRLEAD_CACHE to another directory")
	})
}

// pull fetches an image. A registry that says nothing at first, and one that stops in the middle, end it.
func (c *Cache) pull(ctx context.Context, docker, image string) error {
	c.tell("pulling the image %s (1 to 2 GB)", image)
	limited, cancel := context.WithTimeout(ctx, pullLimit)
	defer cancel()
	command := exec.CommandContext(limited, docker, "pull", image)
	command.WaitDelay = 10 * time.Second
	out, err := command.StdoutPipe()
	if err != nil {
		return err
	}
	var problems strings.Builder
	command.Stderr = &problems
	if err := command.Start(); err != nil {
		return err
	}
	silent := time.AfterFunc(registryLimit, cancel)
	layers, done, told := 0, 0, time.Now()
	for lines := bufio.NewScanner(out); lines.Scan(); {
		if silent.Stop(); strings.HasSuffix(lines.Text(), ": Pulling fs layer") {
			layers++
		}
		if strings.HasSuffix(lines.Text(), ": Pull complete") {
			done++
		}
		if time.Since(told) > 10*time.Second {
			c.tell("pulled %d of %d layers", done, layers)
			told = time.Now()
		}
	}
	err = command.Wait()
	silent.Stop()
	switch {
	case err == nil || ctx.Err() != nil:
		return ctx.Err()
	case errors.Is(limited.Err(), context.DeadlineExceeded):
		return fmt.Errorf("the pull timed out after %v", pullLimit)
	case limited.Err() != nil:
		return fmt.Errorf("the registry did not respond within %v", registryLimit)
	}
	err = fmt.Errorf("the pull failed: %s", lastLine(errors.New(problems.String())))
	return full(err, "Docker's data directory", "move it to a larger disk")
}

// lastLine is what a program said in the end.
func lastLine(err error) string {
	return strings.TrimSpace(Tail(err.Error(), 1))
}
