// SPDX-License-Identifier: Apache-2.0

// Package stories holds the acceptance stories of the marketplace: small scenarios with a genesis, an ordered list of
// signed transactions, the result code that each must give, and what must be true at the end. A story can be run on the
// state machine alone (Run) or be fed, in order, through any protocol.
//
// Each story has its own four validators (f = 1) with their clock keys, regardless of how many replicas order the
// story's transactions. Its clock ticks are ordinary transactions.
//
// The stories, by name:
//
//	AC1        devices are registered, offered and found by filters
//	AC2        a first-price sealed-bid auction
//	AC3        a second-price auction, with a fee of 2 % and the payout of an epoch
//	AC4        a seller withholds the key
//	AC5        live readings at 500 tokens an hour
//	AC6        a payment channel: 7,200 payments, two transactions
//	AC7        a panel votes that a service failed: slashing and reputation
//	AC8        an auditor samples 1,000 epochs
//	AC9        verdicts of attested measurements
//	AC10       the uptime of a service, measured by a third party
//	bond       an auction in which bids are bonded
//	batch      a buyer asks for several devices in one transaction
//	providers  a service goes to the provider with the better price
//	AC13       AC2, AC6, AC7 and bond interleaved, to be replayed under faults
//
// and under version 2 of the rules:
//
//	keys       an auction's winner reads the access key that it paid for, and replaces its lost account key
//	owner      an owner sets a device's location, term and price, and reclaims the device
//	bargain    a provider changes its price; late answers fail; related parties cannot give verdicts
//
// and under version 4, which has tier 2:
//
//	AC11       tariffs of a charging station: steps, the driver's limit, a reservation that expires
//	AC12       three pallets in a cold chain: too warm, cool enough, too late
//	charging   a session with a price for time, which an offline station reports late
//	energy     five neighbours trade energy for a 15-minute slot, and one delivers too little
//	cover      30 minutes of insurance, with and without a reading over the limit
//	firmware   tier 2 is enabled at a log position; firmware is installed and a feature sold
//
// Times are in ms from 0. Amounts are base units.
package stories
