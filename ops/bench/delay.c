// Delays the TCP traffic and the syncs of benchmarked servers on loopback. It needs Linux 5.19, and no privileges.
//
//   delay node FOLDER PORT PROGRAM [ARGUMENT...]   becomes the program. A child process delays its fsync and fdatasync, proxies
//                                                  127.0.0.1:PORT to 127.0.0.2:PORT, and is listed in FOLDER/pids.
//                                                  FOLDER/delay_us is a 64-bit integer that may change at any time.
//   delay relay MICROSECONDS PORT TARGET_PORT      runs a TCP proxy from one port of 127.0.0.1 to another.
//
// The delay is added to each sync and each round trip. A new connection costs one more round trip, as TCP's handshake does.
// There is no slow start, loss or bandwidth limit.
//
// The test kit's Link cannot do this: its timers round up to a millisecond, and Go programs bypass LD_PRELOAD.
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <fcntl.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

struct item { struct item *next; int64_t due_us; size_t size; char bytes[]; };
// Bounded by what the delayed protocol keeps in flight.
struct queue { struct item *head, *tail; };
struct direction { int from, to; int64_t connected_us; };

static const volatile int64_t *delay_us;
static struct sockaddr_in target;
static const int on = 1;

static void require(int succeeded, const char *what) {
    if (succeeded) return;
    fprintf(stderr, "delay: cannot %s: %m\n", what);
    exit(1);
}

static int64_t max(int64_t a, int64_t b) { return a > b ? a : b; }

static int64_t now_us(void) {
    struct timespec time;
    clock_gettime(CLOCK_MONOTONIC, &time);
    return time.tv_sec * 1000000 + time.tv_nsec / 1000;
}

static pthread_t spawn(void *(*run)(void *), void *argument) {
    pthread_t thread;
    require(pthread_create(&thread, NULL, run, argument) == 0, "start a thread");
    return thread;
}

static void push(struct queue *queue, int64_t due_us, const void *bytes, size_t size) {
    struct item *item = malloc(sizeof *item + size);
    require(item != NULL, "allocate memory");
    *item = (struct item){NULL, due_us, size};
    memcpy(item->bytes, bytes, size);
    *(queue->head ? &queue->tail->next : &queue->head) = item;
    queue->tail = item;
}

static struct item *pop_due(struct queue *queue) {
    struct item *item = queue->head;
    if (!item || item->due_us > now_us()) return NULL;
    queue->head = item->next;
    return item;
}

// Returns true when `fd` has input, and false when the first item is due.
static int wait_for_input(int fd, const struct queue *queue) {
    int64_t us = queue->head ? max(0, queue->head->due_us - now_us()) : 0;
    struct timespec timeout = {us / 1000000, us % 1000000 * 1000};
    return ppoll(&(struct pollfd){.fd = fd, .events = POLLIN}, 1, queue->head ? &timeout : NULL, NULL) > 0;
}

static void *copy(void *argument) {
    struct direction direction = *(struct direction *)argument;
    struct queue queue = {0};
    char buffer[65536];
    while (direction.from >= 0 || queue.head) {
        if (wait_for_input(direction.from, &queue)) {
            size_t size = max(0, read(direction.from, buffer, sizeof buffer));
            if (size == 0) direction.from = -1;
            push(&queue, max(direction.connected_us, now_us()) + *delay_us / 2, buffer, size);
        }
        for (struct item *item; (item = pop_due(&queue)); free(item))
            if (send(direction.to, item->bytes, item->size, MSG_NOSIGNAL) < 0) direction.from = -1;
    }
    shutdown(direction.to, SHUT_WR);
    return NULL;
}

static void *proxy_connection(void *argument) {
    int client = (intptr_t)argument, server = socket(AF_INET, SOCK_STREAM, 0);
    require(server >= 0, "open a socket");
    if (connect(server, (struct sockaddr *)&target, sizeof target) == 0) {
        setsockopt(client, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
        setsockopt(server, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
        struct direction requests = {client, server, now_us() + *delay_us}, responses = {server, client, 0};
        pthread_t other = spawn(copy, &responses);
        copy(&requests);
        pthread_join(other, NULL);
    }
    close(client);
    close(server);
    return NULL;
}

static struct sockaddr_in address(in_addr_t host, const char *port) {
    return (struct sockaddr_in){.sin_family = AF_INET, .sin_port = htons(atoi(port)), .sin_addr = {htonl(host)}};
}

static int listen_at(const char *port) {
    struct sockaddr_in own = address(INADDR_LOOPBACK, port);
    int listener = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    setsockopt(listener, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
    require(bind(listener, (struct sockaddr *)&own, sizeof own) == 0 && listen(listener, SOMAXCONN) == 0, "listen");
    return listener;
}

// From now on, each sync of this process waits for a response on the returned descriptor.
static int intercept_syncs(void) {
    struct sock_filter rules[] = {
        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
        BPF_JUMP(BPF_JMP | BPF_JEQ, SYS_fsync, 2, 0),
        BPF_JUMP(BPF_JMP | BPF_JEQ, SYS_fdatasync, 1, 0),
        BPF_STMT(BPF_RET, SECCOMP_RET_ALLOW),
        BPF_STMT(BPF_RET, SECCOMP_RET_USER_NOTIF),
    };
    prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0);
    // Without the second flag, Go's preemption signals would restart the wait.
    int flags = SECCOMP_FILTER_FLAG_NEW_LISTENER | SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV;
    int syncs = syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER, flags, &(struct sock_fprog){sizeof rules / sizeof *rules, rules});
    require(syncs >= 0, "intercept syncs with seccomp");
    return syncs;
}

static void *delay_syncs(void *argument) {
    int syncs = (intptr_t)argument;
    for (struct queue queue = {0};;) {
        struct seccomp_notif call = {0};
        if (wait_for_input(syncs, &queue) && ioctl(syncs, SECCOMP_IOCTL_NOTIF_RECV, &call) == 0) {
            struct seccomp_notif_resp resume = {.id = call.id, .flags = SECCOMP_USER_NOTIF_FLAG_CONTINUE};
            push(&queue, now_us() + *delay_us, &resume, sizeof resume);
        }
        for (struct item *item; (item = pop_due(&queue)); free(item)) ioctl(syncs, SECCOMP_IOCTL_NOTIF_SEND, item->bytes);
    }
    return NULL;
}

// Runs until `parent` exits. `syncs` is -1 for a plain proxy.
static _Noreturn void serve(pid_t parent, int listener, int syncs) {
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    if (getppid() != parent) exit(0);
    // By default, each timer may fire 50 microseconds late.
    prctl(PR_SET_TIMERSLACK, 1);
    if (syncs >= 0) spawn(delay_syncs, (void *)(intptr_t)syncs);
    for (;;) {
        intptr_t client = accept(listener, NULL, NULL);
        require(client >= 0, "accept a connection");
        pthread_detach(spawn(proxy_connection, (void *)client));
    }
}

static void run_node(const char *path, const char *port, char **command) {
    int folder = open(path, O_DIRECTORY | O_CLOEXEC);
    delay_us = mmap(NULL, sizeof *delay_us, PROT_READ, MAP_SHARED, openat(folder, "delay_us", O_RDONLY | O_CLOEXEC), 0);
    require(delay_us != MAP_FAILED, "map delay_us");
    target = address(INADDR_LOOPBACK + 1, port);
    int listener = listen_at(port), syncs = intercept_syncs();
    pid_t parent = getpid(), child = fork();
    require(child >= 0, "fork");
    if (child == 0) serve(parent, listener, syncs);
    require(dprintf(openat(folder, "pids", O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600), "%d\n", child) > 0, "write pids");
    require(execvp(command[0], command) == 0, "run the server");
}

int main(int count, char **arguments) {
    if (count >= 5 && strcmp(arguments[1], "node") == 0) run_node(arguments[2], arguments[3], arguments + 4);
    if (count == 5 && strcmp(arguments[1], "relay") == 0) {
        delay_us = &(int64_t){atoll(arguments[2])};
        target = address(INADDR_LOOPBACK, arguments[4]);
        serve(getppid(), listen_at(arguments[3]), -1);
    }
    fputs("usage: delay node FOLDER PORT PROGRAM [ARGUMENT...] | delay relay MICROSECONDS PORT TARGET_PORT\n", stderr);
    return 2;
}
