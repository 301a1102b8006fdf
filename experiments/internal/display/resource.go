// SPDX-License-Identifier: Apache-2.0

package display

// PortalWindow is the resource name, in results and reruns, of the limit on a portal's transactions in flight.
const PortalWindow = "portal-window"
