// The clock of a node under count.py, loaded with LD_PRELOAD. It is in the file $COUNT_CLOCK, which count_clock.py writes.
// A wait with a timeout is repeated in short slices until that clock has reached its deadline.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/futex.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#define SECOND_NS 1000000000LL
#define MILLISECOND_NS 1000000LL
#define SLICE (&(struct timespec){0, shared->slice_ms * MILLISECOND_NS})

static const volatile struct {
    int64_t now_ns;
    // In real time, and less than a second.
    int64_t slice_ms;
} *shared;
static long (*real_syscall)(long, ...);

__attribute__((constructor)) static void start(void) {
    if (shared) return;
    real_syscall = dlsym(RTLD_NEXT, "syscall");
    int file = open(getenv("COUNT_CLOCK"), O_RDONLY);
    shared = mmap(NULL, sizeof *shared, PROT_READ, MAP_SHARED, file, 0);
    if (shared == MAP_FAILED) abort();
    close(file);
}

static int64_t now(void) {
    start();
    return shared->now_ns;
}

static int64_t nanoseconds(const struct timespec *time) {
    return time->tv_sec < INT64_MAX / SECOND_NS / 2 ? time->tv_sec * SECOND_NS + time->tv_nsec : INT64_MAX / 2;
}

// Nodes never call getppid. In the trace of system calls it marks the next wait as a repetition, which is not counted.
static int must_repeat(int64_t deadline) { return now() < deadline && real_syscall(SYS_getppid) >= 0; }

int clock_gettime(clockid_t clock, struct timespec *time) {
    int64_t at = now();
    if (clock == CLOCK_PROCESS_CPUTIME_ID || clock == CLOCK_THREAD_CPUTIME_ID) return real_syscall(SYS_clock_gettime, clock, time);
    *time = (struct timespec){at / SECOND_NS, at % SECOND_NS};
    return 0;
}

int clock_nanosleep(clockid_t clock, int flags, const struct timespec *time, struct timespec *left) {
    int64_t deadline = nanoseconds(time) + (flags & TIMER_ABSTIME ? 0 : now());
    start();
    do real_syscall(SYS_clock_nanosleep, CLOCK_MONOTONIC, 0, SLICE, NULL);
    while (must_repeat(deadline));
    return 0;
}

int nanosleep(const struct timespec *time, struct timespec *left) { return clock_nanosleep(CLOCK_MONOTONIC, 0, time, left); }

int epoll_wait(int poll, struct epoll_event *events, int events_max, int timeout_ms) {
    int64_t deadline = now() + timeout_ms * MILLISECOND_NS;
    int ready;
    do ready = epoll_pwait(poll, events, events_max, timeout_ms > 0 ? shared->slice_ms : timeout_ms, NULL);
    while (ready == 0 && must_repeat(deadline));
    return ready;
}

// Rust's standard library and parking_lot wait with syscall(SYS_futex, …).
long syscall(long number, ...) {
    long argument[6];
    va_list list;
    va_start(list, number);
    for (int at = 0; at < 6; at++) argument[at] = va_arg(list, long);
    va_end(list);
    int64_t began = now();
    int operation = argument[1] & FUTEX_CMD_MASK;
    if (number != SYS_futex || (operation != FUTEX_WAIT && operation != FUTEX_WAIT_BITSET) || !argument[3])
        return real_syscall(number, argument[0], argument[1], argument[2], argument[3], argument[4], argument[5]);
    int64_t deadline = nanoseconds((const struct timespec *)argument[3]) + (operation == FUTEX_WAIT ? began : 0);
    long result;
    do result = real_syscall(SYS_futex, argument[0], FUTEX_WAIT | (argument[1] & FUTEX_PRIVATE_FLAG), argument[2], SLICE);
    while (result < 0 && errno == ETIMEDOUT && must_repeat(deadline));
    return result;
}
