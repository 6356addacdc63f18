/*
 * lock.pml models calls that acquire, share and release one lock in Redis. README.md explains it.
 *
 * At first everything can go wrong: requests, replies and messages are lost or late, requests are
 * repeated, and processes crash. Eventually the network becomes stable, and everything is in time.
 *
 * Options: -DPERMITS=2 is a semaphore. With -DREADERS=1 call 0 is a writer, and the others are readers.
 * With -DLONG=1 no lock expires after the network has become stable, as if the TTL were a day.
 * -DBUG=... plants one of the bugs below.
 */

#define RELEASE 1               /* release.lua does not check who holds the lock */
#define UNCONFIRMED 2           /* a waiter returns with its first lease */
#define CLEANUP 3               /* the message "held" releases a lock whose token is still in use */
#define SHORTEN 4               /* a late poll shortens the lease */
#define DEAF 5                  /* a process ignores the message "held" */
#define LAZY 6                  /* a waiter does not poll while it is in the queue */

#ifndef BUG
#define BUG 0
#endif
#ifndef PERMITS
#define PERMITS 1
#endif
#ifndef READERS
#define READERS 0
#endif
#ifndef LONG
#define LONG 0
#endif

#define N 3                     /* calls */
#define TTL 5                   /* ticks of the clock */
#define FIRST 2                 /* the first lease of a waiter, in ticks */

/* ---- the state ---- */

/* Redis. Each call has its own token. */
byte left[N];                   /* how long the token still holds the lock */
byte queue[N], queued;          /* the waiters in order of arrival */

/* The calls. */
mtype = { ended, waiting, holding };
mtype at[N] = ended;
byte valid[N];                  /* how long the caller still believes that it holds the lock */
bool polled[N];                 /* it has polled since the last tick */
bool notified[N];               /* a message or a reply says that it has the lock */

bool stable;

#define reads(c) (READERS && c != 0)
#define number(a) ((a[0] > 0) + (a[1] > 0) + (a[2] > 0))
#define admits(c) (number(left) < PERMITS || reads(c) && left[0] == 0)
#define safe (number(valid) <= PERMITS || READERS && valid[0] == 0)

#define inQueue(c) (queued > 0 && queue[0] == c || queued > 1 && queue[1] == c || queued > 2 && queue[2] == c)
#define isOrphan(c) (left[c] > 0 && queued > 0 && (at[c] == ended || BUG == CLEANUP) && BUG != DEAF)
#define canPoll(c) (!stable || (!polled[c] && !(BUG == LAZY && (inQueue(c) || left[c] > 0))))

/* ---- the scripts ---- */

inline dequeue(c) {
    i = 0;
    do
    :: i < queued && queue[i] != c -> i++
    :: else -> break
    od;
    do
    :: i + 1 < queued -> queue[i] = queue[i + 1]; i++
    :: i + 1 == queued -> queued--; queue[queued] = 0; break
    :: else -> break
    od;
    i = 0
}

/* serve in prelude.lua. A call that polls gets no message, because the reply tells it. */
inline serve(polls) {
    do
    :: queued > 0 && (!stable || at[queue[0]] != waiting) ->      /* it has not polled for a long time */
        head = queue[0]; dequeue(head)
    :: queued > 0 && admits(queue[0]) ->
        head = queue[0]; left[head] = FIRST;
        if
        :: head != polls && at[head] == waiting && stable -> notified[head] = 1
        :: true                                                 /* it is lost, or does not count */
        fi;
        dequeue(head)
    :: queued == 0 || !admits(queue[0]) -> break
    od;
    head = 0
}

/* SET NX for a mutex; acquire.lua for readers and permits, which do not overtake waiters */
inline acquire(c) {
    if
    :: left[c] == 0 && admits(c) && (queued == 0 || PERMITS == 1 && !reads(c)) -> left[c] = TTL
    :: else
    fi
}

/* poll.lua */
inline poll(c) {
    if
    :: left[c] > 0 -> left[c] = (left[c] > FIRST && BUG != SHORTEN -> left[c] : FIRST)
    :: else ->
        if
        :: !inQueue(c) -> queue[queued] = c; queued++
        :: else
        fi
    fi;
    serve(c)
}

/* release.lua */
inline release(c) {
    if
    :: left[c] > 0 -> left[c] = 0
    :: BUG == RELEASE -> left[0] = 0; left[1] = 0; left[2] = 0
    :: else -> dequeue(c)
    fi;
    serve(N)
}

/* ---- a call ---- */

inline become(c, state, time) { at[c] = state; valid[c] = time; polled[c] = 0; notified[c] = 0 }

inline hold(c, time) { become(c, holding, time); assert(safe); assert(left[c] == TTL) }

proctype Call(byte c) {
    byte i, head;

    do
    /* A call begins. It uses the token of the previous one, of which nothing is left. */
    :: atomic { at[c] == ended && left[c] == 0 && !inQueue(c) -> printf("%d begins\n", c);
        acquire(c);
        if
        :: left[c] > 0 -> hold(c, TTL)
        :: left[c] == 0 || !stable -> become(c, waiting, 0)
        fi }

    /* It polls. While the network is unstable, the late requests below stand for polls whose reply is lost. */
    :: atomic { at[c] == waiting && canPoll(c) -> printf("%d polls\n", c);
        polled[c] = stable; poll(c); notified[c] = (stable && left[c] > 0) }

    /* It hears that it has the lock, and extends its first lease. While the network is unstable, it can hear that at any time. */
    :: atomic { at[c] == waiting && (notified[c] || !stable) -> printf("%d confirms its lease\n", c);
        if
        :: left[c] > 0 && BUG == UNCONFIRMED -> hold(c, left[c])
        :: left[c] > 0 && BUG != UNCONFIRMED -> left[c] = TTL; hold(c, TTL)
        :: else -> notified[c] = 0
        fi }

    :: atomic { at[c] == holding && left[c] > 0 && !stable -> printf("%d renews the lease\n", c);
        left[c] = TTL; valid[c] = TTL }
    :: atomic { at[c] == holding && (valid[c] == 1 || !stable) -> printf("%d releases the lock\n", c);
        become(c, ended, 0); release(c) }
    :: atomic { at[c] != ended && !stable -> printf("%d gives up or crashes\n", c);
        become(c, ended, 0) }

    /* Nobody wants the lock that the token holds. A waiter's poll makes Redis tell the process. */
    :: atomic { isOrphan(c) -> printf("the process of %d learns that it holds the lock\n", c);
        release(c) }

    /* A request arrives late, or once more. */
    :: atomic { !stable -> printf("a late SET of %d arrives\n", c); acquire(c) }
    :: atomic { !stable -> printf("a late poll of %d arrives\n", c); poll(c) }
    :: atomic { !stable && left[c] > 0 -> printf("a late extension of %d arrives\n", c); left[c] = TTL }
    :: atomic { !stable && at[c] == ended -> printf("a late release of %d arrives\n", c); release(c) }
    od
}

/* ---- time ---- */

/* Once the network is stable, the clock waits for this. */
#define isDue(c) (at[c] == waiting && (canPoll(c) || notified[c]) || at[c] == holding && valid[c] == 1 || \
    LONG && isOrphan(c))

proctype Clock() {
    byte i;

    do
    :: !stable -> stable = 1
    :: d_step { !stable || !isDue(0) && !isDue(1) && !isDue(2) ->
        do
        :: i < N ->
            if :: left[i] > 0 && !(LONG && stable) -> left[i]-- :: else fi;
            polled[i] = 0;
            if
            :: valid[i] > 1 -> valid[i]--
            :: valid[i] == 1 -> valid[i] = 0; at[i] = ended
            :: else
            fi;
            i++
        :: else -> break
        od;
        i = 0;
        printf("time passes; left %d %d %d, valid %d %d %d\n", left[0], left[1], left[2], valid[0], valid[1], valid[2]) }
    od
}

init { atomic { run Call(0); run Call(1); run Call(2); run Clock() } }

/* Nobody waits forever. */
#define served(c) []<> (at[c] != waiting || !stable)
ltl { served(0) && served(1) && served(2) }
