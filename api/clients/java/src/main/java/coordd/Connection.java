package coordd;

import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.net.Socket;
import java.net.StandardProtocolFamily;
import java.nio.ByteBuffer;
import java.nio.channels.Channels;
import java.nio.channels.SocketChannel;
import javax.net.ssl.SSLParameters;
import javax.net.ssl.SSLSocket;

/**
 * One HTTP/1.1 connection. The JDK's HTTP client can neither choose among the addresses of a name, nor reserve connections,
 * nor use a Unix socket. An interruption, or a call of {@link #close} from any thread, ends all blocking calls.
 */
final class Connection {
    private static final long IDLE_LIMIT = 60 * Clock.SECOND; // By default, a node closes a connection after 75 idle seconds.
    private static final long FRESH_LIMIT = 50 * Clock.SECOND;
    private static final long UNUSED_LIMIT = 10 * Clock.SECOND;
    private static final long JUST_USED = 5 * Clock.MILLISECOND;

    private final SocketChannel channel;
    private InputStream input;
    private OutputStream output;
    private long lastUse = Clock.now();
    private boolean used;

    Connection(Host host) throws IOException {
        try {
            channel = host.socket == null ? SocketChannel.open() : SocketChannel.open(StandardProtocolFamily.UNIX);
        } catch (IOException e) { // The process has no free descriptor.
            host.transport.router.suspendSpare();
            throw e;
        }
    }

    void connect(Node node, Signal stop) throws IOException {
        Host host = node.host;
        channel.connect(host.resolve(node, stop));
        if (host.socket != null) {
            input = new BufferedInput(Channels.newInputStream(channel));
            output = Channels.newOutputStream(channel);
            return;
        }
        Socket socket = channel.socket();
        socket.setTcpNoDelay(true);
        if (host.secure) {
            socket = host.transport.credentials.tls().getSocketFactory().createSocket(socket, host.name, host.port, true);
            handshake((SSLSocket) socket);
        }
        input = new BufferedInput(socket.getInputStream());
        output = socket.getOutputStream();
        lastUse = Clock.now();
    }

    private static void handshake(SSLSocket socket) throws IOException {
        SSLParameters parameters = socket.getSSLParameters();
        parameters.setEndpointIdentificationAlgorithm("HTTPS");
        socket.setSSLParameters(parameters);
        socket.startHandshake();
    }

    /** Returns when the head of the response has arrived. */
    Response send(byte[] request) throws IOException {
        boolean written = true;
        try {
            output.write(request);
        } catch (IOException e) { // The node may have rejected the request early, and its response explains why.
            written = false;
        }
        Response response = new Response(input);
        response.reusable &= written;
        lastUse = Clock.now();
        used = true;
        return response;
    }

    /** A request on a connection that the node has closed would needlessly have an unknown outcome. */
    boolean isUsable() {
        long idle = Clock.now() - lastUse;
        if (idle < JUST_USED || !used) { // The session tickets of TLS stay unread until the first response.
            return channel.isOpen() && idle < UNUSED_LIMIT;
        }
        try {
            channel.configureBlocking(false);
            boolean quiet = channel.read(ByteBuffer.allocate(1)) == 0;
            channel.configureBlocking(true);
            return quiet && idle < IDLE_LIMIT;
        } catch (IOException e) {
            return false;
        }
    }

    /** Returns whether the connection is not about to reach the idle limit. */
    boolean isFresh() {
        return used && Clock.now() - lastUse < FRESH_LIMIT;
    }

    void close() {
        try {
            channel.close();
        } catch (IOException ignored) {
            // The descriptor is released nevertheless.
        }
    }

    /** Unlike BufferedInputStream, this class takes no lock for each byte of a header. */
    private static final class BufferedInput extends InputStream {
        private final InputStream source;
        private final byte[] buffer = new byte[16384];
        private int start;
        private int end;

        BufferedInput(InputStream source) {
            this.source = source;
        }

        private boolean fill() throws IOException {
            if (start == end) {
                end = source.read(buffer);
                start = 0;
            }
            return start < end;
        }

        @Override
        public int read() throws IOException {
            return fill() ? buffer[start++] & 0xff : -1;
        }

        @Override
        public int read(byte[] target, int offset, int length) throws IOException {
            if (!fill()) {
                return -1;
            }
            int count = Math.min(length, end - start);
            System.arraycopy(buffer, start, target, offset, count);
            start += count;
            return count;
        }
    }
}
