// SPDX-License-Identifier: Apache-2.0

package portal

import "github.com/edgebft/edgebft/portal/internal/agent"

// PostedService holds the terms that the ledger recorded for a Service.
type PostedService = agent.PostedService

type (
	// Camera supplies the frames of a Provider.
	Camera = agent.Camera
	// Verifier checks camera services by uptime, sampling, voting or simulated attestation.
	Verifier = agent.Verifier
	// Verification is the result of a Verifier's check of a service, for one epoch (billing period).
	Verification = agent.Verification
	// ServiceContract reads, watches and ends a posted service.
	ServiceContract = agent.ServiceContract
	// ServiceStatus is the current state of a service.
	ServiceStatus = agent.ServiceStatus
	// ServiceVerdict is the outcome of one epoch (billing period) of a service.
	ServiceVerdict = agent.ServiceVerdict
	// ServiceFrame is an image from a service's active provider.
	ServiceFrame = agent.ServiceFrame
	// ServiceReading is a sensor message that the provider of a service delivered.
	ServiceReading = agent.ServiceReading
	// Staker manages the stake of a provider or voter.
	Staker = agent.Staker
	// StakeStatus lists an account's stake.
	StakeStatus = agent.StakeStatus
)

var (
	// SimulatedCamera generates frames of the given height.
	SimulatedCamera = agent.SimulatedCamera
	// FileCamera reads a file that another program replaces with each frame.
	FileCamera = agent.FileCamera
)
