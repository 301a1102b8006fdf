/* SPDX-License-Identifier: Apache-2.0 */

/* A Spin model of the finality rule (see "Finality" in ../doc.go). TestFinalityModel runs it.
 *
 * It follows one commit log entry from its view to the first view change that completes, and asserts that the entry is
 * never both final at a correct replica and missing from the new view. Every certificate has a correct signer.
 *
 * At any step, a replica may turn Byzantine for good or lose its disk, as long as at most T replicas are Byzantine or
 * recovering. Recoveries are unlimited. A Byzantine replica reports an empty log, and confirms the entry unless it
 * left the view while it was still correct: a replica that lies in a view counts as Byzantine from that view on.
 *
 * Abstractions: a recovery or view change collects its logs in one step, and its wait of 2 delta means that each
 * replica whose log is missing counts as crashed or partitioned. A CONFIRM may arrive at any time after it was sent.
 *
 * Parameters: T, and optionally FINAL or RECALL_WAITS for a weaker rule.
 */

#define N (2 * T + 1)
#define EVERYONE ((1 << N) - 1)
#define GROUP ((1 << (T + 1)) - 1)
#define SIZE(s) (((s) & 1) + ((s) >> 1 & 1) + ((s) >> 2 & 1) + ((s) >> 3 & 1) + ((s) >> 4 & 1))

/* Sets of replicas, one bit each. */
byte byzantine;
byte wiped;     /* recovering from a disk loss */
byte stored;    /* correct, with the entry on disk */
byte confirmed; /* some incarnation has confirmed the entry in the view */
byte departed;  /* in a later view */
byte barred;    /* recovered, but sends no VIEW-CHANGE for the next view */
byte rejoined;  /* recovered only after the view had ended, so it is one of the faults of the next view change */
bool final, dropped;

#define CORRECT (EVERYONE & ~byzantine & ~wiped)
#define NO_ANARCHY(absent) (byzantine == 0 || SIZE(byzantine | wiped | (absent)) <= T)

/* Conditions under which replica "me", which has the entry and is still in the view, treats it as final. */
#define WHOLE_GROUP ((confirmed & GROUP) == GROUP)
#define STAND_IN (SIZE(confirmed & GROUP | me) > T)
#define UNBARRED_STAND_IN (WHOLE_GROUP || STAND_IN && !(barred & me))
#define ANY_UNBARRED (SIZE(confirmed & ~barred) > T)
#ifndef FINAL
#define FINAL (WHOLE_GROUP || T == 1 && UNBARRED_STAND_IN)
#endif
#ifndef RECALL_WAITS
#define RECALL_WAITS true
#endif

inline erase() {
	stored = stored & ~me; departed = departed & ~me; barred = barred & ~me; rejoined = rejoined & ~me
}

/* recover uses the RECALLs of replicas in the entry's view or, if "later" is set, in a later view. */
inline recover(later) {
	rest = byzantine | CORRECT & (later -> departed : ~departed);
	do /* any subset of these replicas answers */
	:: rest -> senders = senders | rest & -rest; rest = rest & (rest - 1)
	:: rest -> rest = rest & (rest - 1)
	:: else -> break
	od;
	if
	:: SIZE(senders) >= N - T && (!RECALL_WAITS || NO_ANARCHY(EVERYONE & ~senders)) ->
		wiped = wiped & ~me;
		stored = stored | (senders & stored -> me : 0);
		if
		:: later -> departed = departed | me; rejoined = rejoined | me
		:: else -> barred = barred | (GROUP & ~senders -> me : 0)
		fi
	:: else
	fi;
	senders = 0
}

active [N] proctype replica() {
	byte me = 1 << _pid, senders, rest;
end:	do
	:: d_step { me & CORRECT & ~departed && (me & GROUP || confirmed) ->
		stored = stored | me; confirmed = confirmed | me }
	:: d_step { me & stored & ~departed && FINAL -> final = true; confirmed = EVERYONE /* merges equivalent states */ }
	:: d_step { me & CORRECT & ~departed -> departed = departed | me }
	:: d_step { me & CORRECT && SIZE(byzantine | wiped) < T ->
		confirmed = confirmed | me & ~departed; byzantine = byzantine | me; erase() }
	:: d_step { me & CORRECT && SIZE(byzantine | wiped) < T -> erase(); wiped = wiped | me }
	:: atomic { me & wiped & ~GROUP -> recover(false) }
	:: atomic { me & wiped -> recover(true) }
	od
}

/* A view change drops the entry if the logs without it suffice. In the change to the next view, a barred replica is
 * silent without being a fault. If that view fails, all recovered replicas take part in a later change.
 */
#define EMPTY_LOGS (byzantine | departed & ~stored)
#define SUFFICE(logs, excused) (SIZE(logs) >= N - T && NO_ANARCHY(EVERYONE & ~(logs) & ~(excused)))

active proctype viewChange() {
end:	do
	:: d_step { SUFFICE(EMPTY_LOGS & ~barred & ~rejoined, barred) || SUFFICE(EMPTY_LOGS, 0) -> dropped = true }
	:: d_step { final -> assert(!dropped) }
	od
}
