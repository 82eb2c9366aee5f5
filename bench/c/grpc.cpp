// The work of requests.c with gRPC: unary calls on one channel, with a completion queue and one thread on each side. The
// messages are bytes, without Protocol Buffers. measure.h describes the command line; the mode is `default`.
#include "measure.h"

#include <grpcpp/generic/generic_stub.h>
#include <grpcpp/grpcpp.h>

#include <chrono>
#include <memory>
#include <string>
#include <thread>
#include <vector>

namespace {

const std::string method = "/bench/echo";

void require(bool holds, const char *what)
{
    if (!holds) {
        fprintf(stderr, "%s\n", what);
        _Exit(1);
    }
}

// Waits for an operation, and returns its tag.
template <class T> std::unique_ptr<T> next(grpc::CompletionQueue &queue)
{
    void *tag = nullptr;
    bool ok = false;
    require(queue.Next(&tag, &ok) && ok, "an operation has failed");
    return std::unique_ptr<T>(static_cast<T *>(tag));
}

// A service with one raw method. The generic service would treat each call as a stream, which takes an extra step.
class Echo : public grpc::Service {
public:
    Echo()
    {
        AddMethod(new grpc::internal::RpcServiceMethod(method.c_str(), grpc::internal::RpcMethod::NORMAL_RPC, nullptr));
        MarkMethodRaw(0);
    }

    void serve(grpc::ServerCompletionQueue &queue)
    {
        for (long i = 0; i <= in_flight; i++)
            accept(queue);
        for (;;) {
            auto call = next<Served>(queue);
            if (call->has_reply)
                accept(queue);
            else
                reply(call.release());
        }
    }

private:
    struct Served {
        grpc::ServerContext context;
        grpc::ByteBuffer request;
        grpc::ServerAsyncResponseWriter<grpc::ByteBuffer> writer{&context};
        bool has_reply = false;
    };

    void accept(grpc::ServerCompletionQueue &queue)
    {
        auto *call = new Served;
        RequestAsyncUnary(0, &call->context, &call->request, &call->writer, &queue, &queue, call);
    }

    static void reply(Served *call)
    {
        // The other libraries also deliver a request in one piece.
        grpc::Slice whole;
        require(call->request.TrySingleSlice(&whole).ok() || call->request.DumpToSingleSlice(&whole).ok(), "no request");
        count_arrival(whole.begin(), whole.size());
        const grpc::Slice front = whole.sub(0, reply_size());
        call->has_reply = true;
        call->writer.Finish(grpc::ByteBuffer(&front, 1), grpc::Status::OK, call);
    }
};

struct Call {
    grpc::ClientContext context;
    grpc::ByteBuffer reply;
    grpc::Status status;
    std::unique_ptr<grpc::GenericClientAsyncResponseReader> reader;
};

std::unique_ptr<grpc::GenericStub> stub;
std::unique_ptr<grpc::CompletionQueue> replies;

void begin_call()
{
    // The next call changes the data, so only a single request can borrow it.
    const auto bytes = in_flight == 1 ? grpc::Slice(data, size, grpc::Slice::STATIC_SLICE) : grpc::Slice(data, size);
    auto *call = new Call;
    call->context.set_deadline(std::chrono::system_clock::now() + std::chrono::milliseconds(TIMEOUT_MS));
    call->reader = stub->PrepareUnaryCall(&call->context, method, grpc::ByteBuffer(&bytes, 1), replies.get());
    call->reader->StartCall();
    call->reader->Finish(&call->reply, &call->status, call);
}

long await_reply()
{
    const auto call = next<Call>(*replies);
    require(call->status.ok(), call->status.error_message().c_str());
    require(call->reply.Length() == reply_size(), "a reply has the wrong length");
    return 1;
}

} // namespace

int main(int argc, char **argv)
{
    read_arguments(argc, argv, "default");
    Echo echo;
    int port = 0;
    grpc::ServerBuilder builder;
    builder.AddListeningPort("127.0.0.1:0", grpc::InsecureServerCredentials(), &port).RegisterService(&echo);
    const auto requests = builder.AddCompletionQueue();
    const auto server = builder.BuildAndStart();
    require(server != nullptr, "the server does not start");
    std::thread([&] { echo.serve(*requests); }).detach();

    grpc::ChannelArguments settings;
    settings.SetInt(GRPC_ARG_ENABLE_HTTP_PROXY, 0);
    const std::string target = "ipv4:127.0.0.1:" + std::to_string(port);
    stub = std::make_unique<grpc::GenericStub>(grpc::CreateCustomChannel(target, grpc::InsecureChannelCredentials(), settings));
    replies = std::make_unique<grpc::CompletionQueue>();

    const int status = measure(begin_call, await_reply);
    // The server's thread is still running, so no destructor may run.
    fflush(stdout);
    _Exit(status);
}
