#:property PublishAot=false
// Part of generate.sh. Exports a chain whose leaf is in the middle.
using System.Security.Cryptography.X509Certificates;

var chain = new X509Certificate2Collection {
    X509CertificateLoader.LoadCertificateFromFile("root.pem"),
    X509Certificate2.CreateFromPemFile("localhost.pem", "localhost.key"),
    X509CertificateLoader.LoadCertificateFromFile("issuer.pem"),
};
File.WriteAllBytes(args[0] + "/dotnet.pfx", chain.ExportPkcs12(Pkcs12ExportPbeParameters.Pbes2Aes256Sha256, "pä€密"));
File.WriteAllBytes(args[0] + "/dotnet-null.pfx", chain.Export(X509ContentType.Pfx)!);
