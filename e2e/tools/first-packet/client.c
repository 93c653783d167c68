// A client for the no-harm scenario, built against both glibc and musl. It performs one action and prints the result
// as a line of JSON. It exits with 1 if the action failed.
//
// Usage: client LABEL ACTION HOST PORT ID TIMEOUT_MS
//   lookup   Resolve HOST and connect to it. Reports the duration of the lookup.
//   connect  Connect once, from source port ID, so that the server can tell whose SYN it sees.
//   retry    Start a new lookup and connection every 100 ms until one succeeds.
//   send     Send ID in one UDP datagram.
#define _GNU_SOURCE
#include <errno.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>

#define RETRY_INTERVAL_MS 100

static unsigned retransmissions;

static double now_ms(void) {
  struct timespec now;
  clock_gettime(CLOCK_MONOTONIC, &now);
  return now.tv_sec * 1e3 + now.tv_nsec / 1e6;
}

// The following functions return an error message, or NULL on success.

static const char *resolve(const char *host, const char *port, struct addrinfo **peer) {
  int status = getaddrinfo(host, port, &(struct addrinfo){.ai_socktype = SOCK_STREAM}, peer);
  return status == 0 ? NULL : gai_strerror(status);
}

static int bind_port(int fd, int family, int port) {
  int on = 1;
  setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
  struct sockaddr_in v4 = {.sin_family = AF_INET, .sin_port = htons(port)};
  struct sockaddr_in6 v6 = {.sin6_family = AF_INET6, .sin6_port = htons(port)};
  return family == AF_INET ? bind(fd, (struct sockaddr *)&v4, sizeof v4) : bind(fd, (struct sockaddr *)&v6, sizeof v6);
}

static const char *dial(const struct addrinfo *peer, int source_port, int timeout_ms) {
  int fd = socket(peer->ai_family, SOCK_STREAM, 0);
  struct timeval timeout = {timeout_ms / 1000, timeout_ms % 1000 * 1000};
  struct tcp_info info = {0};
  const char *error = NULL;
  if (setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof timeout) ||
      (source_port != 0 && bind_port(fd, peer->ai_family, source_port)) ||
      connect(fd, peer->ai_addr, peer->ai_addrlen) ||
      getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &(socklen_t){sizeof info}))
    error = errno == EINPROGRESS ? "timeout" : strerror(errno);
  retransmissions = info.tcpi_total_retrans;
  close(fd);
  return error;
}

static const char *send_datagram(const struct addrinfo *peer, const char *text) {
  int fd = socket(peer->ai_family, SOCK_DGRAM, 0);
  return sendto(fd, text, strlen(text), 0, peer->ai_addr, peer->ai_addrlen) < 0 ? strerror(errno) : NULL;
}

static const char *retry(const char *host, const char *port, double deadline_ms) {
  for (;;) {
    double next_ms = now_ms() + RETRY_INTERVAL_MS;
    struct addrinfo *peer;
    const char *error = resolve(host, port, &peer);
    if (error == NULL) {
      error = dial(peer, 0, RETRY_INTERVAL_MS);
      freeaddrinfo(peer);
    }
    if (error == NULL || now_ms() > deadline_ms) return error;
    double pause_ms = next_ms - now_ms();
    if (pause_ms > 0) usleep(pause_ms * 1000);
  }
}

int main(int argc, char **argv) {
  if (argc != 7) {
    fputs("Usage: client LABEL ACTION HOST PORT ID TIMEOUT_MS\n", stderr);
    return 2;
  }
  const char *label = argv[1], *action = argv[2], *host = argv[3], *port = argv[4], *id = argv[5];
  int timeout_ms = atoi(argv[6]);
  double start_ms = now_ms();
  struct addrinfo *peer = NULL;
  const char *error =
      strcmp(action, "retry") == 0 ? retry(host, port, start_ms + timeout_ms) : resolve(host, port, &peer);
  double end_ms = now_ms();
  if (error == NULL && strcmp(action, "lookup") == 0) error = dial(peer, 0, timeout_ms);
  if (error == NULL && strcmp(action, "send") == 0) error = send_datagram(peer, id);
  if (error == NULL && strcmp(action, "connect") == 0) {
    error = dial(peer, atoi(id), timeout_ms);
    end_ms = now_ms();
  }
  printf("{\"label\":\"%s\",\"ms\":%.1f,\"retransmissions\":%u,\"error\":\"%s\"}\n", label, end_ms - start_ms,
         retransmissions, error == NULL ? "" : error);
  return error != NULL;
}
