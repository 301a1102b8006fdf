// SPDX-License-Identifier: Apache-2.0

// Package platform describes the operating system and the features that it lacks.
package platform

import (
	"fmt"
	"runtime"
)

// Feature is a capability that Windows lacks. Its string value is the explanation that [Require] puts in its error.
type Feature string

// The features that need Linux or macOS.
const (
	Replicas    Feature = "real replicas need Unix signals and directory syncs"
	SSH         Feature = "its OpenSSH cannot share connections (ControlMaster)"
	PrivateKeys Feature = "private keys are protected by Unix file permissions"
	Calibration Feature = "a profile describes a machine that can run replicas"
)

// Require returns an error that names the action and the reason if this system lacks the feature.
func Require(f Feature, action string) error { return RequireOn(runtime.GOOS, f, action) }

// RequireOn is like [Require], but checks the operating system goos instead of the current system.
func RequireOn(goos string, f Feature, action string) error {
	if goos != "windows" {
		return nil
	}
	return fmt.Errorf("%s is not available on Windows, because %s; use the Linux build, for example in WSL 2", action, f)
}

// Hardware describes this machine. Unknown fields are zero.
type Hardware struct {
	CPU, Kernel string
	MemoryBytes int64
}
