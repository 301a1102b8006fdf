// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"bytes"
	"encoding/json"
	"fmt"
	"image"
	"image/jpeg"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	mqtt "github.com/mochi-mqtt/server/v2"
	"github.com/mochi-mqtt/server/v2/listeners"
	"github.com/mochi-mqtt/server/v2/packets"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/base/disk"
	"github.com/edgebft/edgebft/internal/cli/portalcmd"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/portal"
	"github.com/edgebft/edgebft/portal/client"
)

// releasedStep describes how to run the lines that match a pattern. Any other line must just exit with code 0.
type releasedStep struct {
	linePattern string
	// skipReason, if set, explains why the line cannot run. Such a line is only parsed.
	skipReason string
	// extraFlags is appended to the line, usually to shorten its run time.
	extraFlags string
	// newlyRequiredFlag is a flag without which the released line now fails. The error message and COMPATIBILITY.md must
	// name it.
	newlyRequiredFlag string
	// isServer marks a line that runs until interrupted. needsApprovals marks a line whose first run exits with code 2 to
	// request approvals.
	isServer, needsApprovals bool
	// wantOutput is a pattern that the output must match. In later lines, the matched text replaces the placeholder.
	wantOutput, placeholder string
	// The hook before performs the steps that the page describes in prose. The hook after checks the line's effect.
	before func(*pageRunner)
	after  func(*pageRunner, *shellJob)
}

const (
	exampleDevice = "00112233445566778899aabbccddeeff"
	printedID     = `^[0-9a-f]{32}$`
	printedURL    = `https?://127\.0\.0\.1:\d+$`
)

// stepOf returns the first step that matches a line.
func stepOf(line string) releasedStep {
	for _, s := range slices.Concat(clusterSteps(), federationSteps(), marketSteps()) {
		if regexp.MustCompile(s.linePattern).MatchString(line) {
			return s
		}
	}
	return releasedStep{}
}

// setupWith returns a setup function that runs the given lines.
func setupWith(lines ...string) func(*pageRunner) {
	return func(r *pageRunner) {
		for _, line := range lines {
			r.runLine(line)
		}
	}
}

func clusterSteps() []releasedStep {
	// Each section of a page assumes the original members and administrator.
	discard := func(r *pageRunner, _ *shellJob) { r.discardEdgeCluster() }
	return []releasedStep{
		{linePattern: `cluster (deploy|uninstall) `, skipReason: "it needs SSH and systemd; package remote tests it"},
		{linePattern: `--scenario results/site/|edge/installer.key`, skipReason: "it needs calibrated boards"},
		{linePattern: `^(edgebft|\./\w+) load`, extraFlags: " --duration 1s --set window.warmup=0s --set window.cooldown=0s"},
		{linePattern: `^\./\w+ sim`, extraFlags: " --duration 100ms"},
		{linePattern: `^\./\w+ check`, extraFlags: " --seeds 5"},
		{linePattern: `^edgebft new `, extraFlags: ` --edgebft "$SOURCE"`, before: setupWith("rm -rf mine")},
		{
			linePattern: `up --scenario results/farm`,
			before:      setupWith("edgebft choose farm --no-tune --nodes 3 --faults cross-fault --workload micro"),
		},
		{linePattern: `cluster init edge`, before: (*pageRunner).discardEdgeCluster},
		{linePattern: `cluster up edge( |$)`, after: func(r *pageRunner, _ *shellJob) { r.edgeClusterRunning = true }},
		{linePattern: `cluster up site `, extraFlags: " --wait 2m"}, // as the page advises for a busy machine
		{linePattern: `cluster down --purge`, before: (*pageRunner).stopServers},
		{linePattern: `cluster watch`, extraFlags: " --count 2"},
		{linePattern: `backup edge /mnt`, before: setupWith("edgebft load edge"), wantOutput: `[0-9a-f]{64}`, placeholder: "446ae47b2681216c..."},
		{linePattern: `--offline node`, before: setupWith("edgebft cluster down edge", "cp -a edge/replica-0 node")},
		{linePattern: `cluster restore`, after: func(r *pageRunner, _ *shellJob) {
			setupWith("edgebft cluster up edge2", "edgebft load edge2", "edgebft cluster down edge2")(r)
		}},
		{linePattern: `member remove edge 0$`, newlyRequiredFlag: "--f 1", after: discard},
		{linePattern: `member move edge 2`, before: setupWith("edgebft cluster fault kill 2 edge"), after: discard},
		{linePattern: `member (remove|replace) edge `, after: discard},
		{linePattern: `admin key mine.key`, wantOutput: `[0-9a-f]{64}`, placeholder: "KEY1"},
		{linePattern: `admin key second.key`, wantOutput: `[0-9a-f]{64}`, placeholder: "KEY2"},
		{linePattern: `admin key third.key`, wantOutput: `[0-9a-f]{64}`, placeholder: "KEY3"},
		{
			linePattern: `admin set`, needsApprovals: true,
			before: setupWith("edgebft cluster admin key second.key", "edgebft cluster admin key third.key"),
		},
		{linePattern: `approve proposal.yaml$`, before: setupWith("cp edge/proposal.yaml .")},
		{linePattern: `approve proposal.yaml --key mine.key`, after: func(r *pageRunner, _ *shellJob) {
			setupWith("edgebft cluster admin approve proposal.yaml --key second.key", "cp proposal.yaml edge")(r)
			r.sh(r.proposalLine)
			r.discardEdgeCluster()
		}},
		{linePattern: ` --join `, isServer: true, after: func(r *pageRunner, j *shellJob) {
			data := strings.TrimSuffix(splitShellWords(j.line)[2], ".leaf")
			testenv.Eventually(r, "the leaf runs", func() bool { return r.exists(data + "/status.json") })
		}},
		{linePattern: `follower add edge relay-0`, before: func(r *pageRunner) { r.stopServers(); r.discardEdgeCluster() }},
		{linePattern: `relay-3 --readmit`, before: setupWith("edgebft cluster follower add edge relay-2 relay-3")},
		{
			linePattern: `^edgebft gateway.*--tls`, isServer: true, wantOutput: printedURL, placeholder: "https://gateway.example:8470",
			before: func(r *pageRunner) {
				r.stopServers()
				r.sh("openssl req -x509 -newkey ed25519 -nodes -subj /CN=gateway -addext subjectAltName=IP:127.0.0.1 " +
					"-keyout tls.key -out tls.crt")
			},
		},
		{linePattern: `^edgebft gateway`, isServer: true, wantOutput: printedURL, placeholder: "http://127.0.0.1:8470"},
		{linePattern: `^\./\w+ gateway`, isServer: true, extraFlags: " --listen 127.0.0.1:0", wantOutput: printedURL},
		{linePattern: `device enrol .*\$KEY`, wantOutput: `1 enrolled`, before: func(r *pageRunner) {
			r.replacements["$KEY"] = r.await(r.runLine("./store cluster device key meter-1.pem"), `^[0-9a-f]{64}$`)
		}},
		{linePattern: `^curl.*https:`, extraFlags: " --fail --noproxy 127.0.0.1 --cacert tls.crt"},
		{linePattern: `^curl`, extraFlags: " --fail --noproxy 127.0.0.1"},
	}
}

func (r *pageRunner) discardEdgeCluster() {
	if r.edgeClusterRunning {
		r.sh("edgebft cluster down edge")
	}
	r.edgeClusterRunning = false
	require.NoError(r, os.RemoveAll(r.path("edge")))
}

// federationSteps opens one site at a hub. The site's Alice pays the hub's Bob.
func federationSteps() []releasedStep {
	const hubPortal, exampleChain = "http://127.0.0.1:8090", "2971215073"
	field := func(r *pageRunner, url, path, name string) string {
		var fields map[string]json.RawMessage
		require.NoError(r, client.New(url).Get(r.Context(), path, &fields))
		return strings.Trim(string(fields[name]), `"`)
	}
	return []releasedStep{
		{linePattern: `portal serve hub/`, isServer: true, wantOutput: "^" + printedURL, placeholder: hubPortal, after: (*pageRunner).usePortal},
		{linePattern: `portal serve .*--hub `, isServer: true, after: (*pageRunner).usePortal},
		{linePattern: `federation status`, after: func(r *pageRunner, _ *shellJob) {
			hub := r.replacements[hubPortal]
			r.replacements["$HUB"] = field(r, hub, "/v1/federation", "fingerprint")
			r.replacements["$SITE"] = field(r, r.portal, "/v1/federation", "fingerprint")
			r.replacements["$BOB"] = field(r, hub, "/v1/accounts/13", "key")
			r.replacements[exampleChain] = field(r, hub, "/v1/federation", "chain")
		}},
		{
			linePattern: `federation pay `,
			before: func(r *pageRunner) {
				r.awaitResponse("/v1/federation/destinations/"+r.replacements[exampleChain], `"open"`)
			},
			after: func(r *pageRunner, _ *shellJob) { r.awaitResponse("/v1/accounts/12/payments", `"handedOver"`) },
		},
		{linePattern: `federation payments`, wantOutput: `handedOver`},
		{linePattern: `federation freeze.*administrator-0`, before: func(r *pageRunner) {
			r.replacements[exampleChain] = field(r, r.portal, "/v1/federation", "chain")
		}, after: signAsSecondAdministrator},
		{linePattern: `federation payout`, after: signAsSecondAdministrator},
	}
}

func signAsSecondAdministrator(r *pageRunner, j *shellJob) {
	r.sh(strings.Replace(j.line, "administrator-0", "administrator-1", 1))
}

func marketSteps() []releasedStep {
	return []releasedStep{
		{linePattern: `serve .*--mosquitto`, skipReason: "it needs the system's Mosquitto; package portal tests it"},
		{
			linePattern: `portal (demo shop|serve)`, isServer: true, before: (*pageRunner).stopServers, after: (*pageRunner).usePortal,
		},
		{linePattern: `portal demo`, isServer: true, after: func(r *pageRunner, j *shellJob) {
			r.usePortal(j)
			r.awaitResponse("/v1/devices", `"checkedIn":true`)
			r.stopServers()
		}},
		{linePattern: `portal clock`, isServer: true, wantOutput: `active|standby`},
		{linePattern: `portal enrol`, isServer: true, wantOutput: `accepting invitations`},
		{linePattern: `genesis collect`, before: func(r *pageRunner) {
			commandTreeMu.Lock()
			defer commandTreeMu.Unlock()
			writeEntries(r.T, r.dir)
		}},
		{linePattern: `member replace edgebft-cluster`, needsApprovals: true},
		{linePattern: `cluster upgrade edgebft-cluster --rules`, needsApprovals: true},
		{linePattern: `cluster upgrade --rules`, needsApprovals: true, after: func(r *pageRunner, j *shellJob) {
			const approve = "edgebft cluster admin approve edgebft-cluster/proposal.yaml --key shop/keys/administrator-"
			setupWith(approve+"0.key", approve+"1.key")(r)
			require.Contains(r, r.sh(j.line), "is at version")
		}},
		{linePattern: `portal param`, after: signAsSecondAdministrator},

		{linePattern: `portal device.*--reading-price`, isServer: true, wantOutput: printedID, placeholder: "DEVICE"},
		{
			linePattern: `portal device.*--upstream`, isServer: true, extraFlags: " --listen 127.0.0.1:0",
			before: (*pageRunner).startUpstream, wantOutput: printedID, placeholder: "DEVICE",
		},
		{
			linePattern: `portal device.*--owner site/`, isServer: true, wantOutput: printedID, placeholder: exampleDevice,
			after: (*pageRunner).interrupt, // its key is replaced next
		},
		{
			linePattern: `portal device.*--title Gate`, isServer: true, wantOutput: printedID, placeholder: exampleDevice,
			after: func(r *pageRunner, j *shellJob) {
				r.interrupt(j)
				r.postServiceInDistrict("52.51,13.39,52.53,13.42")
			},
		},
		{linePattern: `portal device`, isServer: true, wantOutput: printedID, placeholder: exampleDevice},
		{linePattern: `portal key replace.*--key site/`},
		{
			linePattern: `portal key replace`, before: func(r *pageRunner) { r.runLine("edgebft portal demo shop"); r.useStoppedPlug() },
		},
		{linePattern: `buy (access|list)`, isServer: true, wantOutput: `password`, after: func(r *pageRunner, _ *shellJob) {
			testenv.Eventually(r, "a reading is saved", func() bool {
				text, _ := os.ReadFile(r.path("power.csv"))
				return strings.Contains(string(text), r.replacements[exampleDevice])
			})
			// Wait for ledger time to advance. An immediate bid would cover the hour that was just bought, so the ledger
			// would reject it.
			r.awaitTick()
		}},
		{linePattern: `buy auction`, isServer: true, wantOutput: `reserve=`, after: func(r *pageRunner, j *shellJob) {
			r.outcomeWaiters = append(r.outcomeWaiters, func() { r.await(j, `msg=revealed`); r.await(j, `, password `) })
		}},
		{linePattern: `channel pay`, wantOutput: `(^\d{4}-.*\n){2}`},
		// A second call brings the total to that of the two readings, which "channel close" checks.
		{linePattern: `portal call DEVICE/forecast`, wantOutput: `GET /forecast`, after: func(r *pageRunner, j *shellJob) { r.sh(j.line) }},
		{linePattern: `firmware publish`, before: setupWith("echo firmware > p100.bin")},
		{linePattern: `channel close`, after: func(r *pageRunner, _ *shellJob) { r.awaitResponse("/v1/accounts/13", `"balance":"49996"`) }},

		{linePattern: `service post.*--district`, wantOutput: printedID, placeholder: portalcmd.ExampleServiceID},
		{linePattern: `service post --key`, after: func(r *pageRunner, j *shellJob) { r.expectVerdict(j, "pass|fail") }},
		{
			linePattern: `service post.*--uptime 95 .*--epoch 20s`, wantOutput: printedID, placeholder: portalcmd.ExampleServiceID,
			after: func(r *pageRunner, j *shellJob) { r.expectVerdict(j, "pass|fail") },
		},
		{linePattern: `service watch`, extraFlags: " --count 2"},
		{linePattern: `service end`, after: (*pageRunner).postServiceForProviderCamera},
		{linePattern: `service post.*--resolution`, before: (*pageRunner).useGardenCamera, after: func(r *pageRunner, j *shellJob) {
			r.servicePostJob = j
			// Accept "fail" too, because a busy test machine can exceed the delay limit in the documented command.
			r.expectVerdict(j, "pass|fail")
		}},
		{
			linePattern: `service post`, before: (*pageRunner).useStoppedPlug, after: func(r *pageRunner, j *shellJob) { r.servicePostJob = j },
		},
		{linePattern: `provide.*--frames`, isServer: true, before: (*pageRunner).startCamera, after: (*pageRunner).awaitOffer},
		{linePattern: `provide.*--from`, isServer: true, before: (*pageRunner).startHomeBroker, after: (*pageRunner).awaitOffer},
		{linePattern: `provide.*--price 10/20s`, isServer: true}, // its service is posted later
		{linePattern: `portal provide`, isServer: true, after: (*pageRunner).awaitOffer},
		{linePattern: `portal verify --key shop`, isServer: true, extraFlags: " --state hired.json", wantOutput: `verifying`},
		{linePattern: `portal verify`, isServer: true, wantOutput: `verifying`},
		{linePattern: `portal audit`, isServer: true, after: func(r *pageRunner, _ *shellJob) {
			if r.servicePostJob == nil { // from release 0.5 on, the page posts a service with short epochs later
				return
			}
			// The documented service would get its first verdict only after two hours. To test the payment, post the same
			// service again with short epochs.
			r.expectVerdict(r.start(r.servicePostJob.line+" --epoch 15s --epochs 8 --uptime 10"), "pass")
		}},

		{
			linePattern: `portal charger`, isServer: true, extraFlags: " --car-wait 0s", wantOutput: printedID, placeholder: "STATION",
		},
		{linePattern: `charge reserve`, wantOutput: printedID, placeholder: "SESSION"},
		{linePattern: `charge (pay|show)`, wantOutput: `cost 1178`},
		{linePattern: `portal slots`, isServer: true, extraFlags: " --slot 4s --gate 0s", wantOutput: `takes orders`},
		{linePattern: `portal meter`, isServer: true, extraFlags: " --slot 4s", after: func(r *pageRunner, j *shellJob) {
			r.outcomeWaiters = append(r.outcomeWaiters, func() { r.await(j, `(sold|bought) 1200 Wh`) })
		}},
		{linePattern: `parcel receive`, wantOutput: `the shipper gets 8500, and 1500 go back`},
		{linePattern: `cover open`, wantOutput: printedID, placeholder: "COVER"},
		{linePattern: `cover show`, wantOutput: `paidOut: account 12 pays 5000 to account 13`},
	}
}

func (r *pageRunner) usePortal(j *shellJob) {
	r.portal = r.await(j, "^"+printedURL)
	r.awaitResponse("/v1/accounts/12", "balance")
}

// responseMatches reports whether the portal's response matches a pattern.
func (r *pageRunner) responseMatches(path, pattern string) bool {
	var body json.RawMessage
	return client.New(r.portal).Get(r.Context(), path, &body) == nil && regexp.MustCompile(pattern).Match(body)
}

func (r *pageRunner) awaitResponse(path, pattern string) {
	r.poll(path+" has "+pattern, func() bool { return r.responseMatches(path, pattern) })
}

// poll is like testenv.Eventually, but slow enough that the page's commands do not hit the portal's rate limit.
func (r *pageRunner) poll(what string, done func() bool) {
	pace := time.Tick(250 * time.Millisecond)
	testenv.Eventually(r, what, func() bool { <-pace; return done() })
}

// awaitTick waits until ledger time advances.
func (r *pageRunner) awaitTick() {
	var first, now struct{ Time string }
	r.poll("ledger time advances", func() bool {
		if first.Time == "" {
			first = now
		}
		return client.New(r.portal).Get(r.Context(), "/v1/status", &now) == nil && first.Time != "" && now != first
	})
}

func (r *pageRunner) awaitOffer(*shellJob) {
	r.awaitResponse("/v1/services/"+r.await(r.servicePostJob, printedID)+"/offers", `"provider":"10"`)
}

// expectVerdict registers a check of the service that the job post created. At least one epoch of that service must get
// a verdict that matches the pattern verdicts.
func (r *pageRunner) expectVerdict(post *shellJob, verdicts string) {
	path := "/v1/services/" + r.await(post, printedID)
	r.outcomeWaiters = append(r.outcomeWaiters, func() {
		// Verifiers skip the epochs in which the host stalled, so wait for as long as the service makes progress.
		var s struct {
			State         string
			Epoch, Judged int
		}
		for s.State != "ended" {
			before := s
			r.poll(path+" advances", func() bool {
				return client.New(r.portal).Get(r.Context(), path, &s) == nil && s != before
			})
			for epoch := range s.Epoch {
				if r.responseMatches(fmt.Sprint(path, "/verdicts/", epoch), `"verdict":"(`+verdicts+`)"`) {
					return
				}
			}
		}
		r.Errorf("no epoch has the verdict %s: %s", verdicts, post.line)
	})
}

func (r *pageRunner) useGardenCamera() {
	var camera portal.Hardware
	testenv.Eventually(r, "the demo has created its camera", func() bool {
		var err error
		camera.Key, err = portalcmd.ReadSeed(r.path("shop/keys/camera-1.key"))
		return err == nil
	})
	r.replacements[exampleDevice] = fmt.Sprintf("%x", camera.ID())
	r.awaitResponse("/v1/devices/"+r.replacements[exampleDevice], `"checkedIn":true`)
}

// postServiceForProviderCamera registers a camera that the provider owns, and posts a service for the district that
// contains the camera.
func (r *pageRunner) postServiceForProviderCamera(*shellJob) {
	// Create a new maker, because later commands assume that the demo's maker has only one model.
	setupWith("edgebft portal key new optics.key",
		"edgebft portal account open optics.key --key shop/keys/registrar.key --role maker --organisation 70 --tokens 500",
		"edgebft portal maker model C720 --key optics.key --class camera",
		"edgebft portal key new hired.key",
		"edgebft portal maker certify hired.key hired.cert --key optics.key --model C720")(r)
	r.interrupt(r.runLine("edgebft portal device hired.key --certificate hired.cert --owner shop/keys/provider.key --lat 48 --lon 11"))
	r.postServiceInDistrict("47,10,49,12")
}

func (r *pageRunner) postServiceInDistrict(district string) {
	r.servicePostJob = r.runLine("edgebft portal service post --key shop/keys/bob.key --price 12 --fee 3 --stake 100 --epoch 1m " +
		"--resolution 720 --delay 1s --district " + district)
}

// startUpstream stands in for the web server whose calls a device sells.
func (r *pageRunner) startUpstream() {
	upstream := httptest.NewServer(http.HandlerFunc(echoRequest))
	r.Cleanup(upstream.Close)
	r.replacements["http://127.0.0.1:8000"] = upstream.URL
}

func (r *pageRunner) useStoppedPlug() {
	r.runLine("edgebft portal key new stopped.key")
	r.interrupt(r.runLine("edgebft portal device stopped.key --maker shop/keys/maker.key --owner shop/keys/alice.key"))
}

// repeat calls produce now, and then twice a second until the test ends.
func (r *pageRunner) repeat(produce func() error) {
	require.NoError(r, produce())
	var running sync.WaitGroup
	r.Cleanup(running.Wait)
	running.Go(func() {
		for range time.Tick(500 * time.Millisecond) {
			if r.Context().Err() != nil || !assert.NoError(r, produce()) {
				return
			}
		}
	})
}

func (r *pageRunner) startCamera() {
	frame := image.NewGray(image.Rect(0, 0, 1280, 720))
	r.repeat(func() error {
		frame.Pix[0] += 85
		var file bytes.Buffer
		if err := jpeg.Encode(&file, frame, nil); err != nil {
			return err
		}
		return disk.Replace(r.path("camera.jpg"), file.Bytes())
	})
}

// allowAllHook lets every client connect and subscribe.
type allowAllHook struct{ mqtt.HookBase }

func (*allowAllHook) Provides(b byte) bool {
	return b == mqtt.OnConnectAuthenticate || b == mqtt.OnACLCheck
}

func (*allowAllHook) OnConnectAuthenticate(*mqtt.Client, packets.Packet) bool { return true }

func (*allowAllHook) OnACLCheck(*mqtt.Client, string, bool) bool { return true }

// startHomeBroker stands in for the broker to which a real plug publishes.
func (r *pageRunner) startHomeBroker() {
	home := mqtt.New(&mqtt.Options{InlineClient: true, Logger: slog.New(slog.DiscardHandler)})
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(r, err)
	require.NoError(r, home.AddHook(new(allowAllHook), nil))
	require.NoError(r, home.AddListener(listeners.NewNet("home", l)))
	require.NoError(r, home.Serve())
	r.Cleanup(func() { assert.NoError(r, home.Close()) })
	r.replacements["192.168.1.5:1883"] = l.Addr().String()
	r.repeat(func() error { return home.Publish("tele/plug", []byte("230"), false, 0) })
}
