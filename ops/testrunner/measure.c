// Usage: measure FILE COMMAND...
//
// Runs a test, kills the processes that it leaves behind, and appends a line to FILE: wall seconds, CPU seconds and the first
// words of the command, separated by tabs. Unlike `time`, it counts servers that detached or that nobody waited for.
// It is written in C because it starts once for each of thousands of Rust tests.
#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

// How long an interrupted test may take to unmount its disks and remove its files.
#define GRACE_SECONDS 5

static pid_t test;

static void forward(int number) {
    kill(-test, number == SIGALRM ? SIGKILL : number);
    alarm(GRACE_SECONDS);
}

static double now(void) {
    struct timespec time;
    clock_gettime(CLOCK_MONOTONIC, &time);
    return time.tv_sec + time.tv_nsec / 1e9;
}

// The children of each killed process become ours, so this repeats until none is left.
static void kill_descendants(void) {
    for (int killed = 1; killed;) {
        FILE *children = fopen("/proc/thread-self/children", "r");
        if (!children) break;
        killed = 0;
        for (int child; fscanf(children, "%d", &child) == 1;) killed |= kill(child, SIGKILL) == 0;
        fclose(children);
        if (killed) wait(NULL);
    }
}

int main(int count, char **arguments) {
    if (count < 3) return fputs("usage: measure FILE COMMAND...\n", stderr), 2;
    double began = now();
    prctl(PR_SET_CHILD_SUBREAPER, 1);
    if ((test = fork()) < 0) return perror("fork"), 2;
    if (test == 0) {
        // Where Linux shares the processors among sessions (autogroups), a test with many threads cannot starve another.
        setsid();
        prctl(PR_SET_PDEATHSIG, SIGKILL);
        // A run in the background or under nohup ignores these, and tests send them to their programs.
        signal(SIGINT, SIG_DFL), signal(SIGQUIT, SIG_DFL), signal(SIGHUP, SIG_DFL);
        execvp(arguments[2], arguments + 2);
        return perror(arguments[2]), 127;
    }
    signal(SIGINT, forward), signal(SIGTERM, forward), signal(SIGALRM, forward);

    int status;
    for (pid_t ended; (ended = wait(&status)) != test;)
        if (ended < 0 && errno != EINTR) return perror("wait"), 2;
    kill_descendants();

    struct rusage used;
    getrusage(RUSAGE_CHILDREN, &used);
    double cpu = used.ru_utime.tv_sec + used.ru_stime.tv_sec + (used.ru_utime.tv_usec + used.ru_stime.tv_usec) / 1e6;
    FILE *prices = fopen(arguments[1], "a");
    if (!prices) return perror(arguments[1]), 2;
    fprintf(prices, "%.3f\t%.3f", now() - began, cpu);
    for (int word = 2; word < count && word < 5; word++) fprintf(prices, "\t%s", arguments[word]);
    fputc('\n', prices);
    if (fclose(prices)) return perror(arguments[1]), 2;
    return WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
}
