// The routing table of a test node, loaded with LD_PRELOAD: see link.py.
// A connection to 127.0.0.1:PORT goes to 127.0.0.2:PORT if the file $TESTKIT_FAR_PORTS/PORT exists.
#include <arpa/inet.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

int connect(int socket, const struct sockaddr *address, socklen_t length) {
    const char *folder = getenv("TESTKIT_FAR_PORTS");
    if (folder && address->sa_family == AF_INET) {
        struct sockaddr_in to = *(const struct sockaddr_in *)address;
        char file[PATH_MAX];
        snprintf(file, sizeof file, "%s/%d", folder, ntohs(to.sin_port));
        if (to.sin_addr.s_addr == htonl(INADDR_LOOPBACK) && access(file, F_OK) == 0) {
            to.sin_addr.s_addr = htonl(INADDR_LOOPBACK + 1);
            return syscall(SYS_connect, socket, &to, sizeof to);
        }
    }
    return syscall(SYS_connect, socket, address, length);
}
